package judge

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/results/rundir"
)

func TestAMountOfCoupsExcusesOnlyTheFailuresAtItsBorder(t *testing.T) {
	rename := record.Reason{Verdict: record.Violation, Text: "n1 cannot restart: rename a b: invalid cross-device link"}
	outage := record.Reason{Verdict: record.Unavailable, Text: "No operation succeeded."}
	loss := record.Reason{Verdict: record.Violation, Text: "A write was lost."}
	verdict := func(info rundir.Info, reasons ...record.Reason) record.Verdict {
		report := checker.Report{Verdict: reasons[0].Verdict, Reasons: reasons}
		doubtRefusedRenames(info, &report)
		return report.Verdict
	}
	for _, mounts := range []rundir.Info{{AddedVolumes: []string{"/data"}}, {OwnMounts: true}} {
		require.Equal(t, record.Inconclusive, verdict(mounts, rename, outage))
		require.Equal(t, record.Violation, verdict(mounts, rename, loss))
		require.Equal(t, record.Unavailable, verdict(mounts, outage))
	}
	require.Equal(t, record.Violation, verdict(rundir.Info{}, rename))
}
