package inprocess

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/history"
	"coup/workload"
)

// Catches in-process registers that do not work, which would make the benchmark measure a different run than it claims.
func TestRegistersInThisProcessWork(t *testing.T) {
	r := NewRegisters()
	do := func(f history.F, value history.Value) history.Event {
		return r.Do(t.Context(), workload.Op{F: f, Key: "k", Value: value})
	}
	require.Nil(t, do(history.Read, nil).Value)
	require.Equal(t, history.Value(history.Absent{}), do(history.CAS, history.Pair{1, 2}).Held)
	require.Equal(t, history.OK, do(history.Write, history.Int(1)).Type)
	require.Equal(t, history.OK, do(history.CAS, history.Pair{1, 2}).Type)
	refused := do(history.CAS, history.Pair{1, 3})
	require.Equal(t, history.Fail, refused.Type)
	require.Equal(t, history.Value(history.Int(2)), refused.Held)
	require.Equal(t, history.Value(history.Int(2)), do(history.Read, nil).Value)
}
