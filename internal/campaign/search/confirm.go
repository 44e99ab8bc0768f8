package search

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"coup/internal/format"
	"coup/internal/judge/clusters"
	"coup/internal/run/plan"
	"coup/internal/run/rundir"
	"coup/internal/run/runner"
	"coup/internal/run/schedule"
	"coup/nemesis"
)

const (
	// confirmationTime is how long confirmations may begin, unless the search itself is longer.
	confirmationTime = 4 * longestAdditional
	// leastWorkload is how long a confirmation or a control runs after its warm-up, even without faults.
	leastWorkload = 5 * time.Second
)

// confirm runs the clusters that the judge asks for, one at a time. All others must have ended.
func (g *searching) confirm() {
	until := g.Now().Add(max(confirmationTime, g.Setup.Options.Duration))
	for g.ctx.Err() == nil && g.Now().Before(until) && len(g.attempts) < maxClusters {
		number, role := g.result.record().Pending()
		if number == 0 {
			return
		}
		facts := clusters.Facts{Role: role, Confirms: number,
			Smaller: role == clusters.Confined && g.result.Clusters[number-1].record().MayNeedNodes()}
		setup, err := g.repetition(facts)
		if err != nil { // the failure stays unconfirmed
			g.note(fmt.Sprintf("cluster %d cannot be replayed: %v", number, err))
			return
		}
		g.locked(func() {
			g.note(fmt.Sprintf("repeating cluster %d alone, with %s (%s)", number,
				format.Of(setup.Options.Nodes, "node"), role))
			g.start(&attempt{Facts: facts, worker: g.newWorker(0), setup: setup})
		})
		g.running.Wait()
	}
}

// repetition returns the run that repeats a cluster: with its recorded faults, or with none for a control.
func (g *searching) repetition(f clusters.Facts) (runner.Setup, error) {
	s := g.attempts[f.Confirms-1].setup
	o := &s.Options
	if s.Observer = g.Setup.Observer; !f.Smaller {
		o.Nodes, o.Rate = g.Setup.Options.Nodes, g.Setup.Options.Rate
	}
	o.Required, o.Share, o.EssentialsFrom, o.StopAtViolation = nil, schedule.Share{}, 0, true
	o.Schedule, o.Duration = []nemesis.Planned{}, o.WarmUp+leastWorkload
	if f.Role != clusters.Control {
		dir := g.result.Clusters[f.Confirms-1].Dir
		if dir == "" {
			return s, errors.New("it has left no record")
		}
		info, events, err := rundir.LoadFaults(dir)
		if err != nil {
			return s, err
		}
		if t := info.Timeline; t.Load > 0 {
			o.Duration = max(o.Duration, cmp.Or(t.Quiet, t.End)-t.Load+leastWorkload) // the failure may come a little later
		}
		recorded, err := nemesis.Schedule(events, info.Timeline.Load, o.Duration)
		if err != nil {
			return s, err
		}
		for _, p := range recorded {
			o.Schedule, o.Duration = append(o.Schedule, p), max(o.Duration, p.HealAt)
		}
	}
	s.Faults = slices.DeleteFunc(slices.Clone(s.Faults), func(f nemesis.Fault) bool {
		return !slices.ContainsFunc(o.Schedule, func(p nemesis.Planned) bool { return p.Fault == f.Name })
	})
	o.Faults = plan.Spell(s.Faults)
	if len(s.Faults) == 0 {
		o.Adaptive, o.Overlap = false, false
	}
	return s, nil
}
