package couptest

import (
	"fmt"
	"path/filepath"
	"testing"

	"coup/internal/campaign/regression"
	"coup/internal/run/plan"
	"coup/internal/run/runner"
)

// Regressions runs a subtest for each script in dir, which holds the regression tests that "coup bisect" has written.
// faults is the value for [Plan.Faults] that plays the script:
//
//	couptest.Regressions(t, "coup-regressions", func(t *testing.T, faults string) {
//		couptest.Test(t, couptest.Plan{System: server, Faults: faults})
//	})
//
// The settings in a script's header take precedence over the plan, except that the plan's Duration may be longer. The
// test fails if dir has no script, or one that is invalid.
func Regressions(t *testing.T, dir string, play func(t *testing.T, faults string)) {
	t.Helper()
	files, err := regression.List(dir)
	if err != nil {
		t.Fatal(err)
	}
	if len(files) == 0 {
		t.Fatalf("nothing was tested: %s has no file named *.script", dir)
	}
	for _, f := range files {
		t.Run(filepath.Base(f.Path), func(t *testing.T) { play(t, regression.Faults(f.Path)) })
	}
}

// useRegression adopts the settings of a script file, if the plan plays nothing else.
func (p Plan) useRegression(o *runner.Options, chosen *plan.Chosen) error {
	file, err := regression.Selected(p.Faults)
	if file == nil {
		return err
	}
	if err := file.Apply(o); err != nil {
		return err
	}
	if file.Duration > 0 {
		o.Duration = max(p.Duration, file.Duration)
	}
	if len(p.Containers) > 0 && o.Nodes != len(p.Containers) {
		return fmt.Errorf("%s needs %d nodes, but the plan has %d Containers", file.Path, o.Nodes, len(p.Containers))
	}
	o.Regression = &file.Regression
	chosen.Rate = chosen.Rate || file.Settings.Has("rate")
	if file.Settings.Has("lose-unsynced") {
		chosen.PowerLoss = o.LoseUnsynced
	}
	return nil
}

// regressionKeepsUnsynced reports whether the plan plays a file that asks for plain kills.
func (p Plan) regressionKeepsUnsynced() bool {
	file, _ := regression.Selected(p.Faults) // the run has reported an error
	return file != nil && file.Settings.Is("lose-unsynced", "false")
}
