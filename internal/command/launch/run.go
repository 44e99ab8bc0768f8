// Package launch assembles a test from parsed settings: it plans the faults, builds the programs, and connects the
// system and the environment to the runner or to a campaign. It prints nothing.
package launch

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"coup/checker"
	"coup/cluster/buildlog"
	"coup/docker/compose"
	"coup/internal/campaign/control"
	"coup/internal/command/testbed"
	"coup/internal/results/report"
	"coup/internal/results/rundir"
	"coup/internal/results/web"
	"coup/internal/run/runner"
	"coup/internal/usage"
	"coup/internal/version"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/reconfig"
	"coup/raftlab/sweep"
	"coup/systems"
)

// A Run is a test whose settings have been parsed.
type Run struct {
	Testbed *testbed.Testbed
	Options runner.Options
	System  systems.System // the system that Options.System names

	IfPossible []nemesis.Fault     // see plan.Request
	Possible   []nemesis.Fault     // the selected faults that are supported
	Selected   []nemesis.Fault     // the supported faults that fit into the run
	Skipped    []catalogue.LeftOut // the selected faults that are skipped
	FaultsFile []byte              // the content of --faults-file; nil if not given

	Workers      int
	KeepGoing    bool
	Controlled   bool                   // compare new failures with a run without faults
	NamedBinary  string                 // the value of --binary, before the program is built
	Known        []checker.KnownFailure // the content of --known
	FlagWarnings []string               // see runner.Setup

	EarlierPasses []rundir.Pass // see runner.Setup

	Files        map[string][]byte // for the directory of a replay
	OnlyFailures bool              // write reports only if the run fails

	Proven func(runner.Conclusion) // for Conclude; see runner.Setup
}

// New returns a run with the default settings, which lacks only its system.
func New(on *testbed.Testbed) Run { return Run{Testbed: on, Options: runner.Defaults(), Workers: 1} }

// Prepare checks that the results directory is writable, and builds the nodes' programs. The caller then enters the
// environment.
func (r *Run) Prepare(ctx context.Context, e testbed.Environment) error {
	if err := r.Options.Writable(); err != nil {
		return usage.Wrap(err)
	}
	if e.Name != testbed.Simulator {
		if err := r.Build(ctx); err != nil {
			return err
		}
	}
	r.Options.Environment = e.Name
	return nil
}

// Build builds the nodes' program and any release that they will be upgraded to. It must happen before entering the
// environment, which may have no network access.
func (r *Run) Build(ctx context.Context) (err error) {
	ctx = r.withResults(ctx)
	if r.Options.Binary, err = r.Testbed.PrepareProgram(ctx, r.System, r.Options.Binary); err != nil {
		return usage.Wrap(err)
	}
	for _, fault := range r.Selected {
		if !slices.Contains(fault.Evidence, nemesis.OfBinaries) {
			continue
		}
		if err := r.Testbed.WithProgress(ctx, func(ctx context.Context) error {
			_, err := systems.Upgrade(ctx, r.System, fault.Value.Now)
			return err
		}); err != nil {
			return usage.Errorf("--upgrade-to: %w", err)
		}
	}
	return nil
}

// withResults returns a context that tells a build where to leave its log, and what to keep out of an image.
func (r *Run) withResults(ctx context.Context) context.Context {
	return buildlog.WithResults(ctx, r.Options.Results, os.Getenv(runner.BatchResultsVariable))
}

// HasOneClusterAtATime reports whether the nodes exist already, or need a subnet that only one cluster can have.
func (r *Run) HasOneClusterAtATime(ctx context.Context) bool {
	traits := r.System.Traits()
	if traits.Attached == nil || traits.Preexisting() {
		return traits.Preexisting()
	}
	project, err := compose.Open(ctx, traits.Attached.Compose)
	return err != nil || len(project.Subnets(compose.Options{})) > 0
}

// keptFile is the name of the copy of --faults-file in a run's directory.
const keptFile = "faults.toml"

// setup returns the planned run on real nodes.
func (r *Run) setup(e testbed.Environment, observer runner.Observer) runner.Setup {
	setup := runner.Setup{
		Options: r.Options, Faults: r.Selected, System: r.System, Start: e.Start, Observer: observer,
		Command: r.commandLine(), Version: version.Self(), Skipped: r.Skipped, Known: r.Known,
		ReportOnlyFailures: r.OnlyFailures, Keep: r.Files, FlagWarnings: r.FlagWarnings, EarlierPasses: r.EarlierPasses,
	}
	if r.FaultsFile != nil {
		setup.Keep = map[string][]byte{keptFile: r.FaultsFile}
	}
	return setup
}

// Conclude executes the run and updates the index of the results directory.
func (r *Run) Conclude(stopCtx, killCtx context.Context, e testbed.Environment,
	observer runner.Observer) (runner.Conclusion, error) {
	setup := r.setup(e, observer)
	setup.Proven = r.Proven
	logged := func() error { return nil }
	if e.Name == testbed.Simulator {
		setup.Simulate, logged = sweep.Simulator(r.Options)
	}
	conclusion, err := runner.Run(stopCtx, killCtx, setup, report.Render)
	_ = web.WriteIndex(r.Options.Results) // the run's own report already covers write errors
	if kept := logged(); kept != nil {
		conclusion.Unwritten = errors.Join(conclusion.Unwritten, fmt.Errorf("the action log could not be written: %w", kept))
	}
	return conclusion, err
}

// Examine executes the run for `coup doctor`, without making it the latest one. See runner.Setup for onTrialStep.
func (r *Run) Examine(stopCtx, killCtx context.Context, e testbed.Environment,
	onTrialStep func(reconfig.TrialStep)) (runner.Conclusion, error) {
	setup := r.setup(e, nil)
	setup.Aside, setup.ReportOnlyFailures, setup.OnTrialStep = true, true, onTrialStep
	return runner.Run(stopCtx, killCtx, setup, report.Render)
}

// Control runs the control of a concluded run, if it needs one. It first calls announce with its length, or 0.
func (r *Run) Control(stopCtx, killCtx context.Context, e testbed.Environment, c runner.Conclusion,
	announce func(time.Duration)) error {
	var planned control.Control
	if r.Controlled {
		planned = control.Plan(stopCtx, r.setup(e, nil), c)
	}
	announce(planned.Length)
	return planned.Run(stopCtx, func(s runner.Setup) (runner.Conclusion, error) {
		return runner.Run(stopCtx, killCtx, s, report.Render)
	})
}
