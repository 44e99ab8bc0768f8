package checker

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/internal/checkertest"
	"coup/checker/record"
	"coup/history"
)

func TestOnlyALockWithTokensMustExpire(t *testing.T) {
	for result, want := range map[history.Value]record.Verdict{history.Int(7): record.Unavailable,
		history.Text("9f31"): record.Inconclusive} {
		e := record.Evidence{Timeline: record.Timeline{Load: 1, Quiet: checkertest.At(30_000), Final: checkertest.At(35_000),
			End: checkertest.At(40_000)},
			Ops: []history.Op{checkertest.Operation(0, 1, 2, history.Acquire, nil, result, history.OK)}}
		for ms := 1000; ms < 40_000; ms += 1000 {
			op := checkertest.Operation(1, ms, ms+1, history.Acquire, nil, nil, history.Fail)
			op.Error = history.ErrorHeld
			e.Ops = append(e.Ops, op)
		}
		report := Judge(t.Context(), e, Options{Model: "lock", AllowNoFaults: true})
		require.Equal(t, want, report.Verdict, result)
		require.Equal(t, want == record.Inconclusive, slices.Contains(report.Scope.Notes, noteNoTokens), result)
	}
}
