package clusters

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/doubt"
	"coup/checker/record"
)

func TestAStarvedClusterIsReplayedOnce(t *testing.T) {
	starved := record.Reason{Verdict: record.Inconclusive, Checker: checker.NameRun, Doubt: doubt.Starved}
	outage := record.Reason{Verdict: record.Unavailable, Checker: checker.NameRun}
	for want, again := range map[record.Verdict][]record.Reason{record.Inconclusive: nil, record.Unavailable: {outage}} {
		r := Run{Workers: 1, Clusters: []Cluster{ending(Facts{Number: 1}, starved)}}
		number, role := r.Pending()
		require.Equal(t, 1, number)
		require.Equal(t, Confirmation, role)
		r.Clusters = append(r.Clusters, ending(Facts{Number: 2, Role: Confirmation, Confirms: 1}, again...))
		number, _ = r.Pending()
		require.Zero(t, number)
		require.Equal(t, want, r.Verdict().Verdict)
	}
}
