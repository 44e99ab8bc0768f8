package launch

import (
	"context"
	"errors"
	"os"

	"coup/cluster/netns"
	"coup/internal/campaign/search"
	"coup/internal/command/testbed"
	"coup/internal/judge/clusters"
	"coup/internal/results/report"
	"coup/internal/results/web"
	"coup/internal/run/runner"
	"coup/internal/spec"
	"coup/internal/usage"
	"coup/systems"
)

// AssignmentFlag makes `coup run` execute one cluster for a run that has several.
const AssignmentFlag = "assignment"

// CheckWorkers rejects --workers where a cluster cannot be duplicated. The environment may still be auto.
func (r *Run) CheckWorkers(environment string) error {
	if environment == "auto" && len(r.Testbed.Machines.Names) > 0 {
		environment = testbed.Hosts
	}
	unsupported := search.Supports(runner.Setup{Options: r.Options, System: r.System})
	switch {
	case r.Workers < 1 || r.Workers > search.MaxWorkers:
		return usage.Errorf("--workers: %d: it must be from 1 to %d", r.Workers, search.MaxWorkers)
	case r.Workers == 1:
		return nil
	case environment == testbed.Simulator:
		return usage.Errorf("--workers: a simulated run is one seed: use `coup sweep --workers` for many")
	case unsupported != nil:
		return usage.Errorf("--workers: %w", unsupported)
	case environment != "auto" && environment != testbed.Namespaces && environment != testbed.Docker:
		return usage.Errorf("--workers: --env %s has only one set of nodes: omit --workers, or use --env %s or %s",
			environment, testbed.Namespaces, testbed.Docker)
	}
	return nil
}

// A SearchObserver follows the clusters of a search.
type SearchObserver interface {
	runner.Observer
	NextCluster(number int, avoiding string)                   // see search.Search.Starting
	Clusters(workers int) func(clusters.Facts) runner.Observer // see search.Search.Observe
}

// Search executes a run with --keep-going or --workers, or one that may add clusters. s has the settings for the
// latter, and a nil Room measures this machine. The caller has entered the environment only if one cluster runs at a
// time.
func (r *Run) Search(stopCtx, killCtx context.Context, e testbed.Environment, s search.Search,
	observer SearchObserver) (search.Result, error) {
	s.Setup, s.KeepGoing, s.Workers, s.Starting = r.setup(e, observer), r.KeepGoing, r.Workers, observer.NextCluster
	s.Run = func(ctx, killCtx context.Context, s runner.Setup, _ search.Member) (runner.Conclusion, error) {
		return runner.Run(ctx, killCtx, s, report.Render)
	}
	s.Controlled = r.Controlled
	s.Implied = os.Getenv(search.ImpliedVariable) != ""
	atOnce := r.Workers
	if s.Grows {
		t := r.System.Traits()
		atOnce, s.Smaller = search.MaxWorkers, s.Smaller && t.Nodes == 0 && len(t.Witnesses) == 0 && t.Attached == nil
	}
	if atOnce > 1 {
		s.Observe, s.Run = observer.Clusters(r.Workers), r.processes(search.ThisMachine().CPUsOfWorker(atOnce)).Run
	}
	if atOnce > 1 && s.Room == nil {
		gauge := search.NewGauge()
		defer gauge.Close()
		s.Room = gauge.Room
	}
	result, err := s.Do(stopCtx, killCtx)
	_ = web.WriteIndex(r.Options.Results) // the run's own report already covers write errors
	if _, ok := errors.AsType[*systems.OptionError](err); ok {
		return result, usage.Wrap(err)
	}
	return result, err
}

// processes returns the means to run clusters in processes of their own, each with a number of CPUs.
func (r *Run) processes(cpus int) search.Processes {
	return search.Processes{Binary: r.NamedBinary, Stderr: os.Stderr, CPUs: cpus,
		Command: spec.New("run").With("disk-helper", r.Testbed.Containers.DiskHelper)}
}

// Accept adopts the assignment of one cluster of a search. The caller has entered the environment.
func (r *Run) Accept(ctx context.Context, a search.Assignment, e testbed.Environment) (err error) {
	r.Options = a.Options
	if r.System, err = r.Testbed.FindSystem(r.Options.System); err != nil {
		return err
	}
	// The environment is not probed again, which takes seconds in Docker.
	if u, can := r.System.(systems.Unpackable); can && e.Name != testbed.Docker && r.System.Traits().Containers {
		if err := u.Unpack(); err != nil {
			return err
		}
	}
	if r.Selected, err = a.Faults(r.System); err != nil {
		return err
	}
	if err := r.CheckRealNodes(e.Name); err != nil {
		return err
	}
	if err := r.Build(ctx); err != nil || !a.Member.Confined() || e.Name != testbed.Namespaces {
		return err
	}
	return netns.Confine(a.Directories()...)
}

// RunAssignment executes an accepted assignment, and sends its events to the search through standard output.
func (r *Run) RunAssignment(stopCtx, killCtx context.Context, a search.Assignment, e testbed.Environment) error {
	return a.Run(stopCtx, killCtx, r.setup(e, nil), os.Stdout,
		func(stopCtx, killCtx context.Context, s runner.Setup) (runner.Conclusion, error) {
			if e.Warn != nil {
				if err := e.Warn(r.System); err != nil {
					s.Observer.Note(0, err.Error())
				}
			}
			return runner.Run(stopCtx, killCtx, s, report.Render)
		})
}

// MayGrow reports whether the planned run could have additional clusters; see search.Search.Grows.
func (r *Run) MayGrow(e testbed.Environment) bool {
	if e.Name == testbed.Namespaces && !r.mayWatchWrites() {
		return false // nothing would show that the clusters share files
	}
	return e.Disposable() && !netns.Inside() && search.MayGrow(r.setup(e, nil))
}

// UsePrivateTmp gives the cluster of an assignment a /tmp of its own if it runs in namespaces, which the caller is
// about to enter. The caller must call remove afterward.
func UsePrivateTmp(a search.Assignment, e testbed.Environment) (remove func()) {
	if e.Name != testbed.Namespaces || netns.Inside() {
		return func() {}
	}
	cache, _ := os.UserCacheDir()
	return netns.UsePrivateTmp(append(a.Directories(), a.Options.System, a.Binary, cache)...)
}
