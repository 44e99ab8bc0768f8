package runner

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/internal/results/rundir"
)

func TestARegressionTestCannotPassOnTheBuildThatFailed(t *testing.T) {
	for name, c := range map[string]struct {
		old     Regression
		now     rundir.Info
		mayPass bool
	}{
		"same build":     {Regression{Build: "a"}, rundir.Info{Build: "a", Commit: "1"}, false},
		"same commit":    {Regression{Build: "a", Commit: "1"}, rundir.Info{Build: "a", Commit: "1"}, false},
		"other build":    {Regression{Build: "a", Commit: "1"}, rundir.Info{Build: "b", Commit: "1"}, true},
		"other commit":   {Regression{Build: "a", Commit: "1"}, rundir.Info{Build: "a", Commit: "2"}, true},
		"other settings": {Regression{Build: "a", Overridden: []string{"--node-flag"}}, rundir.Info{Build: "a"}, true},
		"unknown build":  {Regression{}, rundir.Info{}, true},
	} {
		c.old.Signature = "stale value"
		c.old.describe(&c.now)
		require.Equal(t, c.mayPass, len(c.now.Findings) == 0, name)
		require.Contains(t, c.now.Scope.Notes[0], "stale value", name)
	}
}
