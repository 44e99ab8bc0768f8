// Package search continues a run past its failures, so that one bug does not hide the next.
//
// A search is a sequence of ordinary runs, each on a fresh cluster. It ends a cluster at its first failure, leaves the
// suspected faults out of the later ones, and goes on until its time is up. Its verdict combines those of the clusters.
// Failures that are listed as known do not count against it.
package search

import (
	"context"
	"errors"
	"slices"
	"time"

	"coup/checker"
	"coup/internal/failure"
	"coup/internal/runner"
)

// A Search is a run that continues after failures.
type Search struct {
	// Setup is the run as planned. Options.Duration is the time for all clusters together. Options.Overtime is only used
	// if all failures are known, and too little has been tested besides.
	Setup runner.Setup
	// Run executes the run of one cluster; see runner.Run.
	Run func(ctx, killCtx context.Context, s runner.Setup) (runner.Conclusion, error)
	// Starting is called before each cluster but the first, with its number from 1 and a phrase that says what it avoids.
	Starting func(number int, avoiding string)
	// Now returns the time; nil means time.Now.
	Now func() time.Time
}

// A Cluster is the result of one cluster of a search.
type Cluster struct {
	runner.Conclusion
	Seed     uint64
	Avoiding string // see Search.Starting
	Took     time.Duration
	stalled  bool // the search ended it because it had stopped serving
}

// ReadKnown reads a file of known failures for runner.Setup.Known.
func ReadKnown(path string) ([]checker.KnownFailure, error) { return failure.ReadFile(path) }

// Supports returns why a run cannot continue after a failure, or nil if it can.
func Supports(s runner.Setup) error {
	switch {
	case s.Options.Recipe != "":
		return errors.New("a recipe has no faults that could be left out: omit --recipe")
	case s.System.Traits().Attached != nil:
		return errors.New("coup cannot start a fresh cluster of a system that is already running")
	}
	return nil
}

const (
	// minCluster is the shortest workload of a later cluster, unless the whole search is shorter.
	minCluster = 20 * time.Second
	// maxHarnessErrors is how many clusters may end without a failure and with a harness error.
	maxHarnessErrors = 3
	// maxClusters bounds the number of run directories that a search leaves.
	maxClusters = 1000
)

// Do performs the search. The contexts are those of runner.Run. If the first cluster has no failure, it has used all
// the time, and the result is that of an ordinary run. An error means that there is no verdict.
func (s Search) Do(ctx, killCtx context.Context) (Result, error) {
	now := s.Now
	if now == nil {
		now = time.Now
	}
	o, failover := s.Setup.Options, s.Setup.System.Traits().Failover
	shortest := min(o.Duration, max(minCluster, 2*o.WarmUp, 6*failover))
	r, avoid := Result{setup: s.Setup, started: now()}, newAvoidance(s.Setup)
	var inBroad, inNarrow time.Duration
	for harnessErrors := 0; harnessErrors < maxHarnessErrors && len(r.Clusters) < maxClusters; {
		elapsed := now().Sub(r.started)
		length, unproven := o.Duration-elapsed, r.allKnown() && !r.testedEnough()
		if len(r.Clusters) == 0 {
			length = o.Duration
		} else if length < shortest && (!unproven || elapsed+shortest > o.Duration+o.Overtime) {
			break
		}
		// A third of the time goes to clusters that avoid whole kinds of faults. So does the end of a search that only
		// lacks clusters that pass.
		broad := avoid.canBroaden() && (2*inBroad < inNarrow || unproven && elapsed > o.Duration/2)
		if broad || len(avoid.tolerated) > 0 { // these may run to their end, and must leave time for others
			length = min(length, max(time.Minute, 15*failover, o.Duration/enoughShare))
		}
		setup, avoiding := avoid.setup(broad)
		setup.Options.StopAtViolation = len(avoid.tolerated) == 0
		setup.Options.Seed += uint64(len(r.Clusters))
		setup.Options.Duration = max(length, shortest).Round(time.Millisecond)
		if len(r.Clusters) > 0 {
			s.Starting(len(r.Clusters)+1, avoiding)
		}
		c, err := s.cluster(ctx, killCtx, setup)
		if err != nil && len(r.Clusters) == 0 {
			return r, err
		} else if err != nil {
			c.Report = checker.Report{Verdict: checker.Harness, Reasons: []checker.Reason{{Verdict: checker.Harness,
				Checker: checker.NameHarness, Text: "A cluster produced no verdict: " + err.Error() + "."}}}
		}
		c.Seed, c.Avoiding, c.Took = setup.Options.Seed, avoiding, now().Sub(r.started)-elapsed
		r.Clusters, r.took = append(r.Clusters, c), elapsed+c.Took
		if len(r.Clusters) == 1 && len(c.Report.DistinctFailures) == 0 {
			r.Conclusion = c.Conclusion
			return r, nil
		}
		if broad {
			inBroad += c.Took
		} else {
			inNarrow += c.Took
		}
		if len(c.Report.DistinctFailures) == 0 && c.Report.Verdict == checker.Harness {
			harnessErrors++
		}
		avoid.learn(c.Report.DistinctFailures)
		if ctx.Err() != nil {
			break
		}
		r.publish("The search was killed before it had finished.")
	}
	if ctx.Err() != nil {
		r.publish("The search was interrupted.")
	} else {
		r.publish("")
	}
	return r, nil
}

// cluster runs one cluster, and tells the observer of all its failures.
func (s Search) cluster(ctx, killCtx context.Context, setup runner.Setup) (Cluster, error) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	traits := setup.System.Traits()
	w := &watchdog{Observer: setup.Observer, stop: stop,
		patience: time.Minute + 10*traits.Failover + 2*traits.Restart(setup.Options.Nodes)}
	setup.Observer = w
	conclusion, err := s.Run(ctx, killCtx, setup)
	for _, f := range conclusion.Report.DistinctFailures {
		w.Failure(f)
	}
	return Cluster{Conclusion: conclusion, stalled: w.stalled}, err
}

// A watchdog is an Observer that ends a cluster that has stopped serving.
type watchdog struct {
	runner.Observer
	stop     func()
	patience time.Duration // how long the workload may go without a success

	reported []string // the signatures that the observer has been told of
	ok       int
	okAt     time.Duration
	stalled  bool
}

// Failure implements runner.FailureObserver.
func (w *watchdog) Failure(f checker.Failure) {
	if inner, ok := w.Observer.(runner.FailureObserver); ok && !slices.Contains(w.reported, f.Signature) {
		w.reported = append(w.reported, f.Signature)
		inner.Failure(f)
	}
}

// Progress implements runner.Observer.
func (w *watchdog) Progress(p runner.Progress) {
	w.Observer.Progress(p)
	if p.OK != w.ok || p.Left == 0 {
		w.ok, w.okAt = p.OK, p.Now
	} else if p.OK > 0 && p.Now-w.okAt > w.patience {
		w.stalled = true
		w.stop()
	}
}

// testedEnough reports whether the cluster met all requirements of a run, apart from having failures, and whether all
// its anomalies were classified.
func (c Cluster) testedEnough() bool {
	return !slices.ContainsFunc(c.Report.Reasons, func(r checker.Reason) bool {
		return !failure.IsSymptom(r) || failure.HidesSymptoms(r) ||
			// These end a run early, and the verdict then omits its coverage gaps.
			r.Checker == checker.NameProcesses || r.Verdict == checker.Unavailable && r.Checker != checker.NameCrashPoints
	}) && !slices.ContainsFunc(c.Report.Checkers, func(r checker.Result) bool {
		return r.Name == checker.NameCoverage && r.Skipped
	})
}
