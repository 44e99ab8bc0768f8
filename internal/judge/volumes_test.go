package judge

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
)

func TestAnAddedVolumeExcusesOnlyTheFailuresAtItsBorder(t *testing.T) {
	rename := record.Reason{Verdict: record.Violation, Text: "n1 cannot restart: rename a b: invalid cross-device link"}
	outage := record.Reason{Verdict: record.Unavailable, Text: "No operation succeeded."}
	loss := record.Reason{Verdict: record.Violation, Text: "A write was lost."}
	verdict := func(volumes []string, reasons ...record.Reason) record.Verdict {
		report := checker.Report{Verdict: reasons[0].Verdict, Reasons: reasons}
		doubtAddedVolumes(volumes, &report)
		return report.Verdict
	}
	added := []string{"/data"}
	require.Equal(t, record.Inconclusive, verdict(added, rename, outage))
	require.Equal(t, record.Violation, verdict(added, rename, loss))
	require.Equal(t, record.Unavailable, verdict(added, outage))
	require.Equal(t, record.Violation, verdict(nil, rename))
}
