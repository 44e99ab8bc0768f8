package search

import (
	"context"
	"errors"
	"slices"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster"
	"coup/cluster/outside"
	"coup/internal/judge/clusters"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
)

// A Cluster is the result of one cluster of a search.
type Cluster struct {
	runner.Conclusion `json:"-"`
	clusters.Facts

	Name     string `json:"run"` // the name of its directory; empty if it has no verdict
	Seed     uint64 `json:"seed"`
	Avoiding string `json:"avoiding"` // see Search.Starting
	// Problem says why the cluster has no verdict. It is nil if there is one.
	Problem *record.Reason `json:"problem,omitempty"`

	leftovers []outside.Write // the files behind Left
}

// errNotStarted means that a cluster was interrupted before its run had begun.
var errNotStarted = errors.New("it was interrupted before it started")

// withoutVerdict records why a cluster has no verdict of its own.
func (c *Cluster) withoutVerdict(err error) {
	c.Problem = &record.Reason{Verdict: record.Harness, Checker: checker.NameHarness,
		Text: "It produced no verdict: " + err.Error() + "."}
	if text, is := errors.AsType[childError](err); is {
		c.Problem.Text = string(text)
	} else if errors.Is(err, errNotStarted) {
		c.Problem.Verdict, c.Problem.Checker = record.Inconclusive, runner.NameRun
	}
	c.Conclusion = concludedBy(*c.Problem)
}

func concludedBy(reason record.Reason) runner.Conclusion {
	return runner.Conclusion{Report: checker.Report{Verdict: reason.Verdict, Reasons: []record.Reason{reason}}}
}

// cluster runs one cluster, and tells its observer of all its failures.
func (g *searching) cluster(a *attempt) (Cluster, error) {
	ctx, stop := context.WithCancel(a.worker.ctx)
	defer stop()
	setup, traits := a.setup, a.setup.System.Traits()
	watch := &watchdog{Observer: setup.Observer, stop: stop, failed: func() {
		if g.Workers > 1 && a.Role == clusters.Planned {
			g.locked(func() { g.stopOthers(a.worker) })
		}
	}}
	if g.KeepGoing {
		watch.patience = time.Minute + traits.Start + 10*traits.Failover + 2*traits.Restart(setup.Options.Nodes)
	}
	setup.Observer = relay{watch, g, a}
	setup.Aside = setup.Aside || a.Role != clusters.Planned
	var left func() []outside.Write
	if a.member.InTurn {
		left = a.member.askForLeftovers(g.tracedIn(a))
	} else {
		left = watchLeftovers(&setup, g.tracedIn(a))
	}
	conclusion, err := g.play(ctx, a, setup)
	c := Cluster{Conclusion: conclusion, Facts: a.Facts, Seed: setup.Options.Seed, Avoiding: a.avoiding}
	c.Lasted = lengthOf(c.Dir)
	c.leftovers = left()
	c.Left = outside.Directories(c.leftovers, func(outside.Write) bool { return true })
	c.Recovered = outside.Directories(c.leftovers, outside.Write.IsState)
	c.Stalled, c.Stopped = watch.stalled, context.Cause(a.worker.ctx) == errStopped && c.Report.Verdict != record.Pass
	for _, f := range conclusion.Report.DistinctFailures {
		watch.Failure(f)
	}
	if c.Smaller && c.Dir != "" && c.Report.Verdict != record.Pass {
		c.noteSizeEvidence()
	}
	return c, err
}

// lengthOf returns the length of the run in dir, or 0 if it has no record.
func lengthOf(dir string) time.Duration {
	info, _ := rundir.LoadInfo(dir)
	return info.Timeline.End
}

// tracedIn returns the files of earlier clusters whose uses a cluster traces. Only a control can afford that.
func (g *searching) tracedIn(a *attempt) (files []outside.Write) {
	if a.Role == clusters.Control {
		g.locked(func() {
			for _, c := range g.result.Clusters {
				files = append(files, c.leftovers...)
			}
		})
	}
	return files
}

// watchLeftovers returns a function that lists, after the run, the files outside {data} that its nodes have left or
// recovered from. It sees nothing of a run in another process; see [Member.InTurn].
func watchLeftovers(s *runner.Setup, traced []outside.Write) func() []outside.Write {
	var started []outside.Observer
	start := s.Start
	s.Start = func(ctx context.Context, options cluster.Options) (cluster.Cluster, error) {
		c, err := start(outside.WithWatch(ctx, traced), options)
		if o, sees := c.(outside.Observer); sees && err == nil {
			started = append(started, o)
		}
		return c, err
	}
	return func() (all []outside.Write) {
		for _, o := range started {
			writes, _ := o.OutsideWrites() // a write that is not seen excuses nothing
			all = append(all, writes...)
		}
		return slices.DeleteFunc(all, func(w outside.Write) bool { return !w.Shared || w.Gone && !w.IsState() })
	}
}

// A relay is the Observer through which a search follows a cluster.
type relay struct {
	*watchdog
	search  *searching
	attempt *attempt
}

// Measured implements measurer.
func (r relay) Measured(m Measurement) { r.search.locked(func() { r.search.measured(m) }) }

// Used implements measurer.
func (r relay) Used(u Usage) { r.search.locked(func() { r.search.used(r.attempt, u) }) }

// Proven implements proofObserver.
func (r relay) Proven(report checker.Report) {
	r.search.locked(func() { r.search.stopOthersIfDecided(r.attempt, report) })
}

// Step implements runner.Observer.
func (r relay) Step(s runner.Step) {
	r.watchdog.Step(s)
	if s.Name == runner.StepWarmUp && s.State == runner.StepDone {
		r.search.locked(func() { r.attempt.warm = true })
	}
	if s.Name == runner.StepHeal && r.attempt.Role == clusters.Planned && !r.search.KeepGoing {
		r.search.locked(r.search.dismissAll)
	}
}

// Progress implements runner.Observer.
func (r relay) Progress(p runner.Progress) {
	r.watchdog.Progress(p)
	r.search.locked(func() {
		old := func(earlier runner.Progress) bool { return p.Now-earlier.Now > settleTime }
		r.attempt.recent = append(slices.DeleteFunc(r.attempt.recent, old), p)
	})
}

// A watchdog is an Observer that notices the first sign of a failure, and ends a cluster that has stopped serving.
type watchdog struct {
	runner.Observer
	failed   func()
	stop     func()
	patience time.Duration // how long the workload may go without a success; 0 means no limit

	reported []string // the signatures that the observer has been told of
	ok       int
	okAt     time.Duration
	stalled  bool
}

// Failure implements runner.FailureObserver.
func (w *watchdog) Failure(f checker.Failure) {
	w.failed()
	if inner, ok := w.Observer.(runner.FailureObserver); ok && !slices.Contains(w.reported, f.Signature) {
		w.reported = append(w.reported, f.Signature)
		inner.Failure(f)
	}
}

// Progress implements runner.Observer.
func (w *watchdog) Progress(p runner.Progress) {
	w.Observer.Progress(p)
	if p.Violation != nil || p.WentBack != nil {
		w.failed()
	}
	if p.OK != w.ok || p.Left == 0 {
		w.ok, w.okAt = p.OK, p.Now
	} else if p.OK > 0 && w.patience > 0 && p.Now-w.okAt > w.patience {
		w.stalled = true
		w.stop()
	}
}
