package command

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"coup/cluster"
	"coup/internal/command/adaptercheck"
	"coup/internal/command/terminal"
	"coup/internal/command/testbed"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
	"coup/nemesis/reconfig"
)

// diagnosisVariable passes what doctor has found so far to its execution inside the environment.
const diagnosisVariable = "COUP_DIAGNOSIS"

// examineSystem checks a system's adapter with a short run, and prints the result. environment may be empty.
func (a *app) examineSystem(cmd *cobra.Command, t *terminal.Terminal, system, environment string, found diagnosis,
	asJSON bool) error {
	f := a.newRunFlags()
	o := &f.Options
	o.Name, o.System, o.Mix, o.Nodes = "doctor", system, runner.FullMix, 3
	o.WarmUp, o.Interval, o.Duration = 2*time.Second, 1500*time.Millisecond, 4*time.Second // room for one fault
	f.environment, f.faults.List = cmp.Or(environment, "auto"), adaptercheck.Fault
	e, err := f.chooseEnvironment(cmd)
	if err != nil {
		return err
	}
	if err := e.RequireRealNodes("the check of " + f.System.Name()); err != nil {
		return err
	}
	found.System = system
	if f.System.Traits().Preexisting() {
		found.Checks = []cluster.Capability{{Name: "requests", Optional: true,
			Detail: "not tried, because these nodes are already running", Remedy: "try them with coup run --faults none"}}
		return concludeExamination(t, found, "", asJSON)
	}
	text, err := json.Marshal(found)
	if err = errors.Join(err, os.Setenv(diagnosisVariable, string(text))); err != nil {
		return err
	}
	if err := f.fit(cmd, e); err != nil {
		return err
	}
	if err := f.enter(cmd.Context(), e); err != nil {
		return err
	}
	found.Program = o.Binary
	stopCtx, killCtx, release := terminal.Interrupts(cmd.Context(), t)
	defer release()
	dir, err := f.examine(stopCtx, killCtx, e, t, &found)
	if err != nil {
		return err
	}
	return concludeExamination(t, found, dir, asJSON)
}

// examine executes the planned run, adds its checks to found, and returns its directory.
func (f *runFlags) examine(stopCtx, killCtx context.Context, e testbed.Environment, t *terminal.Terminal,
	found *diagnosis) (dir string, err error) {
	var trial []reconfig.TrialStep
	t.Step(runner.Step{Name: "try " + found.System + " in " + e.Name, State: runner.StepBegan})
	conclusion, err := f.Examine(stopCtx, killCtx, e, func(step reconfig.TrialStep) { trial = append(trial, step) })
	if err = cmp.Or(stopCtx.Err(), err); err != nil {
		return "", err
	}
	recorded, err := rundir.Read(conclusion.Dir)
	if err != nil {
		return "", err
	}
	found.Checks = adaptercheck.Checks(recorded, conclusion.Report, trial, f.System.Traits())
	return conclusion.Dir, nil
}

// concludeExamination prints the checks of a system. It keeps dir, the directory of their run, only if one has failed.
func concludeExamination(t *terminal.Terminal, found diagnosis, dir string, asJSON bool) error {
	works := diagnose(t, found.System, found.Checks)
	if err := concludeDiagnosis(found, true, asJSON); err != nil {
		return err
	}
	if !works {
		return fmt.Errorf("%s failed a check%s. The nodes' logs are in %s", found.System, nextStep(found.Checks), dir)
	}
	return os.RemoveAll(dir)
}

// nextStep continues the message about failed checks. It is empty if none of them has a remedy.
func nextStep(checks []cluster.Capability) string {
	hasRemedy := func(c cluster.Capability) bool { return !c.OK && !c.Optional && c.Remedy != "" }
	if slices.ContainsFunc(checks, hasRemedy) {
		return ": apply the remedies above"
	}
	return ""
}
