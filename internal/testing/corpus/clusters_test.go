package main

import (
	"context"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/campaign/search"
	"coup/internal/judge"
	"coup/internal/judge/clusters"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
	"coup/systems/inprocess"
)

// requireSameVerdictInAnyCluster gives the failure of a run to the first cluster, an additional one and a worker in
// turn. It recurs in each confirmation.
func requireSameVerdictInAnyCluster(t *testing.T, want checker.Report) {
	if !slices.ContainsFunc(want.Reasons, judge.Adverse) { // an additional cluster need not test anything
		return
	}
	for name, c := range map[string]struct {
		search search.Search
		fails  int
	}{
		"first":      {search.Search{Grows: true}, 1},
		"additional": {search.Search{Grows: true}, 2},
		"smaller":    {search.Search{Grows: true, Smaller: true}, 2},
		"worker":     {search.Search{Workers: 2}, 2},
	} {
		s, o := c.search, runner.Defaults()
		o.Adaptive, o.Results, o.EssentialsFrom = true, t.TempDir(), o.Duration
		s.Setup = runner.Setup{Options: o, System: inprocess.NewRegisters(), Observer: runner.Silent{}}
		s.Room = func(time.Duration, float64) search.Room { return search.Room{CPUs: 0.4, Idle: 0.2} }
		s.Run = func(_, _ context.Context, setup runner.Setup, m search.Member) (runner.Conclusion, error) {
			if m.Leads {
				setup.Observer.(interface{ Measured(search.Measurement) }).Measured(search.Measurement{})
			}
			info, err := setup.Info(time.Now()) // a confirmation replays the recorded options
			if err != nil {
				return runner.Conclusion{}, err
			}
			run, err := rundir.CreateAside(filepath.Join(o.Results, "runs"), info)
			if err != nil {
				return runner.Conclusion{}, err
			}
			result := runner.Conclusion{Dir: run.Dir(), Report: checker.Report{Verdict: record.Pass}}
			if m.Number == c.fails || m.Role == clusters.Confirmation {
				result.Report = want
			}
			return result, run.Close()
		}
		got, err := s.Do(t.Context(), t.Context())
		require.NoError(t, err, name)
		require.GreaterOrEqual(t, len(got.Clusters), 2, name)
		require.Equal(t, want.Verdict, got.Report.Verdict, "%s: %+v", name, got.Report.Reasons)
		for _, f := range want.DistinctFailures[:min(1, len(want.DistinctFailures))] {
			again := got.Report.DistinctFailures[0]
			require.Equal(t, f.Signature, again.Signature, name)
			if len(f.Reasons) > 0 {
				require.Equal(t, want.Reasons[f.Reasons[0]].Anomaly, got.Report.Reasons[again.Reasons[0]].Anomaly, name)
			}
		}
	}
}

// requireVerdictOfClusters checks a default run with additional clusters, after replacing their stored result.
func requireVerdictOfClusters(t *testing.T, dir string, want record.Verdict) {
	_, err := rundir.Amend(dir, func(info *rundir.Info) {
		info.Supplement(nil, []record.Reason{{Verdict: record.Harness, Checker: checker.NameRun, In: "."}})
	})
	require.NoError(t, err)
	got, err := search.Check(t.Context(), dir)
	require.NoError(t, err)
	require.Equal(t, want, got.Report.Verdict, "%+v", got.Report.Reasons)
	alone, err := judge.Diagnose(t.Context(), got.Dir)
	require.NoError(t, err)
	require.Equal(t, want, alone.Verdict, "a copy without the other clusters")
}
