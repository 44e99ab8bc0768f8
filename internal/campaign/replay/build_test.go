package replay

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
)

func TestSameBuild(t *testing.T) {
	real := rundir.Info{Environment: "netns", Build: "a", Commit: "1"}
	simulated := func(seed uint64, version string) rundir.Info {
		return rundir.Info{Environment: "sim", Seed: seed, Versions: map[string]string{"coup": version}}
	}
	for name, c := range map[string]struct {
		before, now    rundir.Info
		byCommit, want bool
	}{
		"unchanged":                 {real, real, true, true},
		"another program":           {real, rundir.Info{Build: "b", Commit: "1"}, false, false},
		"edited, but not built":     {real, rundir.Info{Build: "a", Commit: "2"}, false, true},
		"a commit of a bisection":   {real, rundir.Info{Build: "a", Commit: "2"}, true, false},
		"a seed that now passes":    {simulated(1, "v1"), simulated(1, "v1"), false, false},
		"another seed":              {simulated(1, "v1"), simulated(2, "v1"), false, true},
		"another seed of new nodes": {simulated(1, "v1"), simulated(2, "v2"), false, false},
	} {
		c.now.Name = "replay"
		run, err := rundir.Create(t.TempDir(), c.now)
		require.NoError(t, err)
		require.NoError(t, run.Close())
		require.Equal(t, c.want, (&Recording{Info: c.before}).SameBuild(run.Dir(), c.byCommit), name)
	}
}

func TestAPassOnTheBuildThatFailedIsInconclusive(t *testing.T) {
	run, err := rundir.Create(t.TempDir(), rundir.Info{Name: "replay", Options: []byte(`{}`)})
	require.NoError(t, err)
	require.NoError(t, run.Close())
	passed := runner.Conclusion{Dir: run.Dir(), Report: checker.Report{Verdict: record.Pass}}
	result := Result{Conclusion: passed, Unchanged: true}
	require.NoError(t, result.Qualify(t.Context()))
	require.Equal(t, record.Inconclusive, result.Report.Verdict)
	require.Equal(t, GitSkip, result.GitBisectCode())
	info, err := rundir.LoadInfo(run.Dir())
	require.NoError(t, err)
	require.Len(t, info.Findings, 1)
	require.Contains(t, info.Findings[0].Waiver, "--changed")
}
