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
		setup, recording, err := g.repetition(facts)
		if err != nil { // the failure stays unconfirmed
			g.note(fmt.Sprintf("cluster %d cannot be replayed: %v", number, err))
			return
		}
		g.locked(func() {
			g.note(fmt.Sprintf("repeating cluster %d alone, with %s (%s)", number,
				format.Of(setup.Options.Nodes, "node"), role))
			g.start(&attempt{Facts: facts, worker: g.newWorker(0), setup: setup, replays: recording})
		})
		g.running.Wait()
	}
}

// repetition returns the run that repeats a cluster, and the recording that it replays. A control has none.
func (g *searching) repetition(f clusters.Facts) (runner.Setup, *replay.Recording, error) {
	s := g.attempts[f.Confirms-1].setup
	s.Observer = g.Setup.Observer
	if !f.Smaller {
		s.Options.Nodes = g.Setup.Options.Nodes
		s.Options.Rate = g.Setup.Options.Rate
	}
	if f.Role == clusters.Control {
		return replay.Script{For: leastWorkload, PowerLoss: true}.Setup(s), nil, nil
	}
	failed := g.result.Clusters[f.Confirms-1]
	if failed.Dir == "" {
		return s, nil, errors.New("it has left no record")
	}
	recording, err := replay.Load(failed.Dir)
	if err != nil {
		return s, nil, err
	}
	var target checker.Failure // the zero value keeps all faults, and is due at the end
	if all := failed.Report.DistinctFailures; len(all) == 1 {
		target = all[0]
	}
	if err := recording.Focus(target); err != nil {
		return s, nil, err
	}
	// An outage must last beyond its start to count, so the replay is as long as the whole workload.
	workload := recurrence.Due(checker.Failure{}, recording.Info.Timeline)
	script := recording.Script(recording.Faults, nil, 0)
	script.For = max(0, workload-s.Options.WarmUp) + leastWorkload
	return script.Setup(s), recording, nil
}

// qualify makes a replay inconclusive if it has passed without the conditions of its failure.
func (a *attempt) qualify(ctx context.Context, c runner.Conclusion) (runner.Conclusion, error) {
	if a.replays == nil {
		return c, nil
	}
	result, err := a.replays.Qualify(ctx, replay.Result{Conclusion: c})
	return result.Conclusion, err
}
