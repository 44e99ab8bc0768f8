// Package search runs several clusters under one verdict: at the same time, to use all CPUs, and one after another, so
// that one bug does not hide the next.
//
// Each cluster is an ordinary run. A worker runs one cluster at a time, and the workers divide the strategies and the
// required faults of the adaptive schedule. A search that keeps going ends a cluster at its first failure, leaves the
// suspected faults out of the later ones, and goes on until its time is up. Failures that are listed as known then do
// not count against it.
//
// A [Team] is the default run on a machine with idle CPUs. Its first cluster is a complete run, and the others take
// parts of the opening off its hands.
package search

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"coup/checker"
	"coup/internal/judge/failure"
	"coup/internal/run/runner"
	"coup/internal/run/schedule"
)

// A Search is a run of several clusters.
type Search struct {
	// Setup is the run as planned. Options.Duration is the time for all clusters of a worker together. After a failure,
	// Options.Overtime is only used if all failures are known, and too little has been tested besides.
	Setup runner.Setup
	// KeepGoing continues after a failure. Otherwise the first failure ends all clusters.
	KeepGoing bool
	// Workers is the number of clusters at a time; 0 means 1.
	Workers int
	// Run executes the run of one cluster; see runner.Run. Workers call it concurrently.
	Run func(ctx, killCtx context.Context, s runner.Setup) (runner.Conclusion, error)
	// Starting is called before each cluster but a worker's first, with its number from 1 and a phrase that says what it
	// avoids.
	Starting func(number int, avoiding string)
	// Observe, if not nil, returns the observer of a cluster in place of Setup.Observer.
	Observe func(number, worker int) runner.Observer
	// Overload, if not nil, returns sentences about the signs so far that the machine is overloaded.
	Overload func([]Cluster) []string
	// Now returns the time; nil means time.Now.
	Now func() time.Time
}

// ReadKnown reads a file of known failures for runner.Setup.Known.
func ReadKnown(path string) ([]checker.KnownFailure, error) { return failure.ReadFile(path) }

// Supports returns why a run cannot have several clusters, or nil if it can.
func Supports(s runner.Setup) error {
	switch {
	case s.Options.Recipe != "":
		return errors.New("a recipe has no faults that could be divided or left out: omit --recipe")
	case s.System.Traits().Attached != nil:
		return errors.New("coup cannot start a fresh cluster of a system that is already running")
	}
	return nil
}

const (
	// MaxWorkers bounds Search.Workers.
	MaxWorkers = 64
	// minCluster is the shortest workload of a later cluster, unless the whole search is shorter.
	minCluster = 20 * time.Second
	// maxHarnessErrors is how many clusters may end without a failure and with a harness error.
	maxHarnessErrors = 3
	// maxClusters bounds the number of run directories that a search leaves.
	maxClusters = 1000
	// maxSeedTries bounds the search for a seed whose fixed schedule fits into the run.
	maxSeedTries = 1000
)

// A worker runs one cluster after another.
type worker struct {
	index             int
	clusters          int
	inBroad, inNarrow time.Duration // the time that its clusters took, by the kind of avoidance
	inMaintenance     time.Duration // and that of those which concentrated on maintenance
	hadImages         bool          // one of its clusters has checked crash images
	ctx               context.Context
	stop              context.CancelCauseFunc
}

// A searching is a search in progress.
type searching struct {
	Search
	workers []*worker
	stopped sync.Once

	mu            sync.Mutex
	result        Result
	avoid         *avoidance
	subsets       subsets
	begun         int // clusters
	nextSeed      uint64
	harnessErrors int
	err           error // an invalid option, or why the only cluster has no verdict
}

// Do performs the search. The contexts work as in runner.Run. If there is one worker, and its first cluster has no
// failure, the result is the same as for an ordinary run. An error means that there is no verdict.
func (s Search) Do(ctx, killCtx context.Context) (Result, error) {
	if s.Now == nil {
		s.Now = time.Now
	}
	s.Workers = max(s.Workers, 1)
	g := &searching{Search: s, result: newResult(s), avoid: newAvoidance(s.Setup), nextSeed: s.Setup.Options.Seed}
	var first []*attempt
	for i := range s.Workers {
		w := &worker{index: i}
		w.ctx, w.stop = context.WithCancelCause(ctx)
		defer w.stop(nil)
		g.workers, first = append(g.workers, w), append(first, g.plan(w)) // in order, so that a seed repeats the plan
	}
	var running sync.WaitGroup
	for i, w := range g.workers {
		running.Go(func() {
			for next := first[i]; next != nil; {
				c, err := g.cluster(w, killCtx, next)
				next = g.record(w, next, c, err)
			}
		})
	}
	running.Wait()
	r := &g.result
	if g.err != nil || r.Ordinary() {
		return *r, g.err
	}
	if r.Unfinished = ""; ctx.Err() != nil {
		r.Unfinished = "The run was interrupted."
	}
	if s.Overload != nil {
		r.Warnings = s.Overload(r.Clusters)
	}
	r.publish(s.Setup)
	return *r, nil
}

// An attempt is the plan of one cluster.
type attempt struct {
	setup    runner.Setup
	number   int
	avoiding string
	broad    bool
	focused  bool          // it concentrates on maintenance
	partial  bool          // see Cluster.Partial
	elapsed  time.Duration // when it was planned
}

// plan returns a worker's next cluster, or nil if its time is up. The caller holds g.mu once the workers run.
func (g *searching) plan(w *worker) *attempt {
	o, failover := g.Setup.Options, g.Setup.System.Traits().Failover
	shortest := min(o.Duration, max(minCluster, 2*o.WarmUp, 6*failover))
	elapsed := g.Now().Sub(g.result.started)
	length, unproven := o.Duration-elapsed, g.result.allKnown() && !g.result.workerTestedEnough(w.index)
	if w.clusters == 0 {
		length = o.Duration
	} else if length < shortest && (!unproven || elapsed+shortest > o.Duration+o.Overtime) ||
		g.harnessErrors >= maxHarnessErrors || g.begun >= maxClusters {
		return nil
	}
	// A third of the time goes to clusters that avoid whole kinds of faults. So does the end of a search that only lacks
	// clusters that pass.
	broad := g.avoid.canBroaden() && (2*w.inBroad < w.inNarrow || unproven && elapsed > o.Duration/2)
	// Half of the time goes to clusters with nothing but maintenance, whose rare and slow scenarios a cluster with all
	// faults seldom reaches before it fails. They do not count toward a pass.
	focused := w.clusters > 0 && !unproven && o.Adaptive && w.inMaintenance < w.inBroad+w.inNarrow &&
		g.avoid.canFocus()
	toTheEnd := len(g.avoid.tolerated) > 0 || g.KeepGoing && failure.ListsStaleValues(g.result.Known)
	var omitted []string
	if w.clusters > 0 && !unproven {
		omitted = g.subsets.omit(g.Setup, g.begun)
	}
	if focused {
		broad, omitted = false, append(omitted, otherFaults)
	}
	// These may run to their end, and must leave time for others.
	if broad || toTheEnd || len(omitted) > 0 || g.avoid.canFocus() && w.clusters > 0 {
		length = min(length, max(time.Minute, 15*failover, o.Duration/enoughShare))
	}
	setup, avoiding := g.avoid.setup(broad, slices.Concat(g.subsets.blamed, omitted)...)
	setup.Options.StopAtViolation = !toTheEnd
	// Images after every failure would leave little time for clusters.
	if setup.ImagesAfter = runner.NoFailure; g.KeepGoing && !w.hadImages {
		setup.ImagesAfter = runner.AnyFailure
	}
	setup.Options.Duration = max(length, shortest).Round(time.Millisecond)
	if o.Duration >= o.EssentialsFrom { // the length of the whole search counts
		setup.Options.EssentialsFrom = min(o.EssentialsFrom, setup.Options.Duration)
	}
	setup.Options.Seed = seedThatFits(setup, g.nextSeed)
	if g.Workers > 1 && o.Adaptive {
		share := schedule.Share{Worker: w.index, Workers: g.Workers, Seed: o.Seed, TestsAll: w.clusters > 0}
		setup.Options.Share, setup.Options.Required = share, share.Of(setup.Options.Required)
	}
	g.nextSeed, g.begun, w.clusters = setup.Options.Seed+1, g.begun+1, w.clusters+1
	if w.clusters > 1 {
		g.Starting(g.begun, avoiding)
	}
	if g.Observe != nil {
		setup.Observer = g.Observe(g.begun, w.index)
	}
	return &attempt{setup, g.begun, avoiding, broad, focused, len(omitted) > 0, elapsed}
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

// record adds the outcome of a cluster to the result, and returns the worker's next cluster, if there is one.
func (g *searching) record(w *worker, a *attempt, c Cluster, err error) *attempt {
	g.mu.Lock()
	defer g.mu.Unlock()
	r := &g.result
	_, invalid := errors.AsType[*runner.OptionError](err)
	if err != nil && g.begun == 1 || invalid && w.clusters == 1 {
		g.err = err
		for _, other := range g.workers {
			other.stop(errStopped)
		}
		return nil
	} else if err != nil {
		c.withoutVerdict(err)
	}
	r.took = g.Now().Sub(r.started)
	c.Number, c.Worker, c.Seed, c.Avoiding, c.Took = a.number, w.index, a.setup.Options.Seed, a.avoiding, r.took-a.elapsed
	c.Partial = a.partial
	w.hadImages = w.hadImages || c.Report.Scope != nil && c.Report.Scope.CrashImages != nil
	r.Clusters = append(r.Clusters, c)
	slices.SortFunc(r.Clusters, func(a, b Cluster) int { return a.Number - b.Number })
	if r.Ordinary() {
		r.Conclusion = c.Conclusion
		return nil
	}
	switch {
	case a.focused:
		w.inMaintenance += c.Took
	case a.broad:
		w.inBroad += c.Took
	default:
		w.inNarrow += c.Took
	}
	if len(c.Report.DistinctFailures) == 0 && c.Report.Verdict == checker.Harness {
		g.harnessErrors++
		g.stopOthers(w)
	}
	g.avoid.learn(g.subsets.learn(a.setup, c.Report))
	r.Unfinished = "The run was killed before it had finished."
	r.publish(g.Setup)
	if !r.searched() || w.ctx.Err() != nil {
		return nil
	}
	return g.plan(w)
}

// errStopped is the cause with which a worker is stopped because the cluster of another has failed.
var errStopped = errors.New("another cluster failed")

// stopOthers ends the clusters of the other workers, unless the search keeps going. Only the first call has an effect,
// so that the cluster that failed first completes its evidence.
func (g *searching) stopOthers(failed *worker) {
	if g.KeepGoing {
		return
	}
	g.stopped.Do(func() {
		for _, w := range g.workers {
			if w != failed {
				w.stop(errStopped)
			}
		}
	})
}
