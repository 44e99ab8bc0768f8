package checker

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/internal/checkertest"
	"coup/history"
)

func TestOnlyALockWithTokensMustExpire(t *testing.T) {
	for result, want := range map[history.Value]Verdict{history.Int(7): Unavailable, history.Text("9f31"): Inconclusive} {
		e := Evidence{Timeline: Timeline{Load: 1, Quiet: checkertest.At(30_000), Final: checkertest.At(35_000),
			End: checkertest.At(40_000)},
			Ops: []history.Op{checkertest.Operation(0, 1, 2, history.Acquire, nil, result, history.OK)}}
		for ms := 1000; ms < 40_000; ms += 1000 {
			op := checkertest.Operation(1, ms, ms+1, history.Acquire, nil, nil, history.Fail)
			op.Error = history.ErrorHeld
			e.Ops = append(e.Ops, op)
		}
		report := Judge(t.Context(), e, Options{Model: "lock", AllowNoFaults: true})
		require.Equal(t, want, report.Verdict, result)
		require.Equal(t, want == Inconclusive, slices.Contains(report.Scope.Notes, noteNoTokens), result)
	}
}
