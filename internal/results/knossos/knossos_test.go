package knossos

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/history"
)

// Knossos treats a read of nil as a read with an unknown result. Catches an export that hides a lost key this way.
func TestAnExportedKeyIsNeverAbsent(t *testing.T) {
	var events []history.Event
	do := func(f history.F, asked, answered history.Value) {
		at := time.Duration(len(events)+1) * time.Millisecond
		events = append(events,
			history.Event{Index: int64(len(events)), Time: at, Type: history.Invoke, F: f, Value: asked},
			history.Event{Index: int64(len(events) + 1), Time: at + 1, Type: history.OK, F: f, Value: answered})
	}
	check := func() record.Verdict {
		exported := WithoutAbsence(events)
		for i, e := range exported {
			require.EqualValues(t, i, e.Index)
			require.False(t, e.Type == history.OK && e.Value == nil, "%v", e)
		}
		ops, err := history.Ops(exported)
		require.NoError(t, err)
		return checker.CheckHistory(t.Context(), ops, nil, checker.Options{}).Verdict
	}
	do(history.Write, history.Int(0), history.Int(0))
	require.Equal(t, events, WithoutAbsence(events), "nobody found it absent")
	events = nil
	do(history.Read, nil, nil)
	created := history.ChangeOf(nil, history.Int(7))
	do(history.CAS, created, created)
	do(history.Read, nil, history.Int(7))
	require.Equal(t, record.Pass, check())
	do(history.Read, nil, nil)
	require.Equal(t, record.Violation, check(), "the key was lost")
}
