package reconfig

import (
	"context"
	"strings"
	"sync"
	"time"

	"coup/history/membership"
	"coup/nemesis"
	"coup/nemesis/internal/roles"
)

// A stepWave sends steps of an episode to the leader, and waits for the results.
type stepWave func(ctx context.Context, leader string)

const (
	// mostWaves is the maximum number of waves in an episode.
	mostWaves = 3
	// In one episode of electsEvery, the victim misses only elections.
	electsEvery = 6
	// One acknowledged change in repeatsEvery is sent again, as by a client that has lost the response.
	repeatsEvery = 3
	// longestRace bounds the time between a step and the failure that races with it, in either order.
	longestRace = 15 * time.Millisecond
	// replacementSyncs is about how many fsyncs of the leader a replacement takes.
	replacementSyncs = 6
)

// chooseWaves returns the waves of the episode.
func (e *episode) chooseWaves() []stepWave {
	waves := []stepWave{e.sendWave, e.sendWave, e.sendWave}[:max(1, e.rng.IntN(1+mostWaves))]
	if e.rng.IntN(electsEvery) == 0 && e.features.Transfers && e.victim != "" {
		return []stepWave{e.handOver, e.handOver, e.handOver}
	}
	return waves
}

// handOver transfers the leadership to a voter other than the victim.
func (e *episode) handOver(ctx context.Context, leader string) {
	if step, ok := e.roles.Handover(e.rng, leader, e.victim); ok {
		_ = e.send(ctx, 1, leader, requestFor(step)...) // the history has the outcome
	}
}

// sendWave sends one step, or two at once.
func (e *episode) sendWave(ctx context.Context, leader string) {
	var steps []roles.Step
	var busy []string
	planned := e.roles
	for range 1 + e.rng.IntN(3)/2 {
		if step, ok := planned.Next(e.rng, leader, e.victim, busy...); ok {
			steps = append(steps, step)
			busy = append(busy, strings.Fields(step.Node+" "+step.Old)...)
			planned = planned.After(step, membership.Unknown)
		}
	}
	results := make([]membership.Result, len(steps))
	var clients sync.WaitGroup
	for i, step := range steps {
		repeats := e.rng.IntN(repeatsEvery) == 0
		clients.Go(func() { results[i] = e.sendStep(ctx, 1+i, leader, step, repeats) })
	}
	clients.Wait()
	for i, step := range steps {
		e.roles = e.roles.After(step, results[i])
	}
	if len(steps) == 1 && results[0] == membership.Unknown && steps[0].Op != membership.Transfer &&
		steps[0].Node != e.victim {
		e.suspect = leader
	}
}

// sendStep sends a step, and returns its result for the model. If repeats is set, it sends an acknowledged change of
// one node a second time.
func (e *episode) sendStep(ctx context.Context, client int, leader string, step roles.Step, repeats bool,
) membership.Result {
	result := ResultOf(e.send(ctx, client, leader, requestFor(step)...))
	if !repeats || result != membership.OK || step.Op == membership.Transfer || step.Op == roles.Replace {
		return result
	}
	if ResultOf(e.send(ctx, client, leader, requestFor(step)...)) == membership.Unknown {
		return membership.Unknown // it could still undo a later step
	}
	return result
}

// raceStep starts a step, and returns when the failure of the leader is due to interrupt it. During a replacement the
// leader's disk is slow, because the moments between its entries are otherwise too short to hit.
func (e *episode) raceStep(ctx context.Context, leader string) error {
	step, ok := e.roles.Race(e.rng, leader, e.victim)
	if !ok {
		return nil
	}
	offset := nemesis.DrawTime(e.rng, -longestRace, longestRace)
	slow := step.Op == roles.Replace && e.slowDisk(ctx, leader, slowSync) == nil
	if slow {
		offset = nemesis.DrawTime(e.rng, 0, replacementSyncs*slowSync)
	}
	e.roles = e.roles.After(step, membership.Unknown)
	e.racing.Go(func() {
		nemesis.Pause(ctx, max(0, -offset))
		_ = e.send(ctx, 1, leader, requestFor(step)...) // the history has the outcome
	})
	nemesis.Pause(ctx, max(0, offset))
	if !slow {
		return nil
	}
	return e.restoreDisk(ctx, leader)
}
