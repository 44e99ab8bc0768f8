package main

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	weak "coup/checker/guarantee"
	"coup/checker/record"
)

// weakAnomalies has, for each faulty weak store, the anomalies of which it must show one.
var weakAnomalies = map[string][]record.AnomalyKind{
	"lags-too-far":           {record.AnomalyTooStale},
	"lags-and-drops":         {record.AnomalyLostWrite, record.AnomalyReorderedWrites},
	"lags-and-flickers":      {record.AnomalyNonMonotonicRead},
	"lags-across-nodes":      {record.AnomalyNonMonotonicRead},
	"misses-own-writes":      {record.AnomalyOwnWriteMissed},
	"diverges":               {record.AnomalyNotConverged},
	"has-two-masters":        {record.AnomalyReorderedWrites},
	"syncs-too-lazily":       {record.AnomalyLossTooLong},
	"syncs-out-of-order":     {record.AnomalyLossNotSuffix},
	"fails-over-too-far":     {record.AnomalyLossTooLong},
	"loses-without-failover": {record.AnomalyMissedWrite, record.AnomalyLostWrite},
}

// A store just outside its guarantee fails for the right reason. One just inside it passes although it is not
// linearizable, and the verdict measures by how much.
func TestDeclaredGuaranteesInMemory(t *testing.T) {
	for _, c := range cells(declared) {
		t.Run(c.String(), func(t *testing.T) {
			t.Parallel()
			for seed := range *seeds {
				report := inMemory(t, c, seed+1)
				require.Equal(t, c.verdict, report.Verdict, "seed %d: %v", seed+1, report.Reasons)
				if c.verdict == record.Violation {
					require.True(t, slices.ContainsFunc(report.Reasons, func(r record.Reason) bool {
						return r.Checker == checker.NameConsistency && len(r.Proof) > 1 &&
							slices.Contains(weakAnomalies[c.lie], r.Anomaly.Kind)
					}), "seed %d: %v", seed+1, report.Reasons)
					continue
				}
				measured := report.Scope.Consistency
				require.NotContains(t, measured.Held, weak.Linearizable)
				if weakStoreOf(c.lie).behavior >= lazy {
					require.Positive(t, measured.LostWrites)
					require.InDelta(t, unsynced*3/4, measured.LongestLoss, float64(unsynced/4))
				} else {
					require.InDelta(t, staleness*3/4, measured.Staleness, float64(staleness/4))
				}
			}
		})
	}
}
