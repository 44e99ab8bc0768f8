package search

import (
	"context"
	"errors"
	"fmt"
	"time"

	"coup/checker"
	"coup/internal/campaign/replay"
	"coup/internal/format"
	"coup/internal/judge/clusters"
	"coup/internal/judge/recurrence"
	"coup/internal/run/runner"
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
		a, err := g.repetition(facts)
		if err != nil { // the failure stays unconfirmed
			g.note(fmt.Sprintf("cluster %d cannot be replayed: %v", number, err))
			return
		}
		g.locked(func() {
			g.note(fmt.Sprintf("repeating cluster %d alone, with %s (%s)", number,
				format.Of(a.setup.Options.Nodes, "node"), role))
			a.worker = g.newWorker(0)
			g.start(a)
		})
		g.running.Wait()
	}
}

// repetition returns the attempt that repeats a cluster, without its worker.
func (g *searching) repetition(f clusters.Facts) (*attempt, error) {
	s := g.attempts[f.Confirms-1].setup
	s.Observer = g.Setup.Observer
	if !f.Smaller {
		s.Options.Nodes = g.Setup.Options.Nodes
		s.Options.Rate = g.plannedSize().rate
	}
	if f.Role == clusters.Control {
		return &attempt{Facts: f, setup: replay.Script{For: leastWorkload, PowerLoss: true}.Setup(s)}, nil
	}
	failed := g.result.Clusters[f.Confirms-1]
	if failed.Dir == "" {
		return nil, errors.New("it has left no record")
	}
	recording, err := replay.Load(failed.Dir)
	if err != nil {
		return nil, err
	}
	var target checker.Failure // the zero value keeps all faults, and is due at the end
	if all := failed.Report.DistinctFailures; len(all) == 1 {
		target = all[0]
	}
	if err := recording.Focus(target); err != nil {
		return nil, err
	}
	// An outage must last beyond its start to count, so the replay is as long as the whole workload.
	workload := recurrence.Due(checker.Failure{}, recording.Info.Timeline)
	script := recording.Script(recording.Faults, nil, 0)
	script.For = max(0, workload-s.Options.WarmUp) + leastWorkload
	return &attempt{Facts: f, setup: s, replays: recording, script: script}, nil
}

// play runs the cluster of an attempt. A replay passes only if the failure of its recording is absent.
func (g *searching) play(ctx context.Context, a *attempt, s runner.Setup) (runner.Conclusion, error) {
	if a.replays == nil {
		return g.Run(ctx, g.killCtx, s, a.member)
	}
	trial := replay.Trial{Change: recurrence.AnotherSize, Script: a.script}
	result, err := a.replays.Try(trial, func(script replay.Script) (runner.Conclusion, error) {
		return g.Run(ctx, g.killCtx, script.Setup(s), a.member)
	})
	if err == nil {
		err = result.Qualify(g.killCtx)
	}
	return result.Conclusion, err
}
