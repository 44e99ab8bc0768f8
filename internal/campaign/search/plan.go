package search

import (
	"slices"
	"time"

	"coup/checker"
	"coup/internal/judge/failure"
	"coup/internal/judge/outcome"
	"coup/internal/run/imageplan"
	"coup/internal/run/runner"
	"coup/internal/run/schedule"
)

// imageTries is how many clusters of a worker are planned for the sake of crash images.
const imageTries = 3

// plan returns a worker's next cluster, or nil if its time is up.
func (g *searching) plan(w *worker) *attempt {
	if g.Grows && !g.KeepGoing {
		return &attempt{worker: w, setup: g.Setup}
	}
	o, failover := g.Setup.Options, g.Setup.System.Traits().Failover
	shortest := min(o.Duration, max(minCluster, 2*o.WarmUp, 6*failover))
	elapsed := g.Now().Sub(g.result.started)
	sofar := g.result.record()
	length, unproven := o.Duration-elapsed, sofar.AllKnown() && !sofar.TestedEnough(w.index)
	if w.clusters == 0 {
		length = o.Duration
	} else if length < shortest && (!unproven || elapsed+shortest > o.Duration+o.Overtime) ||
		g.harnessErrors >= maxHarnessErrors || len(g.attempts) >= maxClusters {
		return nil
	}
	// A third of the time goes to clusters that avoid whole kinds of faults. So does the end of a search that only lacks
	// clusters that pass, and the successor of a cluster that has only repeated a failure.
	broad := g.avoid.canBroaden() && (w.repeated || 2*w.inBroad < w.inNarrow || unproven && elapsed > o.Duration/2)
	// Half of the time goes to clusters with nothing but maintenance, whose rare and slow scenarios a cluster with all
	// faults seldom reaches before it fails. They do not count toward a pass.
	focused := w.clusters > 0 && !unproven && o.Adaptive && w.inMaintenance < w.inBroad+w.inNarrow &&
		g.avoid.canFocus()
	// Crash images come first, and need the faults that such clusters may lack.
	owed := g.Setup.ImagePlan().Owed(w.inImages)
	if owed > 0 && w.clusters < imageTries && elapsed < o.Duration/2 {
		broad, focused = false, false
	}
	toTheEnd := len(g.avoid.tolerated) > 0 || g.KeepGoing && failure.ListsStaleValues(g.result.Known)
	var omitted []string
	if w.clusters > 0 && !unproven {
		omitted = g.subsets.omit(g.Setup, len(g.attempts))
	}
	if focused {
		broad, omitted = false, append(omitted, otherFaults)
	}
	// These may run to their end, and must leave time for others. A first cluster has no successor if it passes.
	if w.clusters > 0 && (broad || toTheEnd || len(omitted) > 0 || g.avoid.canFocus()) {
		length = min(length, max(time.Minute, 15*failover, o.Duration/outcome.EnoughShare))
	}
	setup, avoiding := g.avoid.setup(broad, slices.Concat(g.subsets.blamed, omitted)...)
	setup.Options.StopAtViolation = !toTheEnd
	// Images after every failure would leave little time for clusters.
	if setup.Images.After = imageplan.NoFailure; g.KeepGoing && owed > 0 {
		setup.Images = imageplan.Policy{After: imageplan.AnyFailure, Owed: owed}
	}
	setup.Options.Duration = max(length, shortest).Round(time.Millisecond)
	if o.Duration >= o.EssentialsFrom { // the length of the whole search counts
		setup.Options.EssentialsFrom = min(o.EssentialsFrom, setup.Options.Duration)
	}
	setup.Reseed(seedThatFits(setup, g.nextSeed))
	if g.Workers > 1 && o.Adaptive {
		share := schedule.Share{Worker: w.index, Workers: g.Workers, TestsAll: w.clusters > 0}
		setup.Options.Share, setup.Options.Required = share, share.Of(setup.Options.Required)
	}
	g.nextSeed, w.clusters = setup.Options.Seed+1, w.clusters+1
	return &attempt{Worker: w.index, Partial: len(omitted) > 0, worker: w, setup: setup,
		avoiding: avoiding, broad: broad, focused: focused}
}

// seedThatFits returns the first seed, starting with from, whose schedule has time for every fault. If there seems to
// be none, it returns from.
func seedThatFits(s runner.Setup, from uint64) uint64 {
	for i := range uint64(maxSeedTries) {
		if s.Options.Seed = from + i; s.Options.Validate(s.Faults) == nil {
			return from + i
		}
	}
	return from
}

// learn takes in the result of a planned cluster. earlier are the failures that the search had before.
func (g *searching) learn(a *attempt, c Cluster, earlier []checker.Failure) {
	w, found := a.worker, c.Report.DistinctFailures
	switch {
	case a.focused:
		w.inMaintenance += c.Took
	case a.broad:
		w.inBroad += c.Took
	default:
		w.inNarrow += c.Took
	}
	if scope := c.Report.Scope; scope != nil && scope.CrashImages != nil {
		w.inImages += scope.CrashImages.Took
	}
	w.repeated = len(found) > 0 && !a.broad &&
		len(failure.Distinguish(slices.Concat(earlier, found))) == len(failure.Distinguish(earlier))
	g.avoid.learn(g.subsets.learn(a.setup, c.Report))
}
