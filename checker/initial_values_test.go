package checker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
)

// sequence returns the events of one client, in strict time order. The first two are a read of the register's initial
// value.
func sequence(first history.Value, last history.Value, writes int) (events []history.Event) {
	ask := func(f history.F, in, out history.Value) {
		for _, e := range []history.Event{{Type: history.Invoke, Value: in}, {Type: history.OK, Value: out}} {
			e.Index, e.Time, e.F, e.Key = int64(len(events)), time.Duration(len(events)), f, "k"
			events = append(events, e)
		}
	}
	ask(history.Read, nil, first)
	for i := range writes {
		ask(history.Write, history.Int(i+1), history.Int(i+1))
	}
	ask(history.Read, nil, last)
	return events
}

// Catches a checker that forgets the initial value of a register, in a short or a long history, and one that allows
// that value to reappear.
func TestInitialValuesOfRegisters(t *testing.T) {
	check := func(events []history.Event, initial history.Value) Report {
		scan := func(take func([]history.Event) error) error { return take(events) }
		report, err := CheckStream(t.Context(), scan, func() []string { return nil }, Options{Initial: initial})
		require.NoError(t, err)
		return report
	}
	for _, writes := range []int{2, maxInMemory} {
		good := sequence(history.Int(0), history.Int(writes), writes)
		require.Equal(t, record.Pass, check(good, history.Int(0)).Verdict)
		refused := check(good, nil)
		require.Equal(t, record.Violation, refused.Verdict)
		require.Contains(t, refused.Reasons[0].Details, "If registers held 0 when the history began, pass --initial 0")

		for _, held := range []history.Value{history.Int(0), nil} {
			stale := check(sequence(history.Int(0), held, writes), history.Int(0))
			require.Equal(t, record.Violation, stale.Verdict)
			require.NotContains(t, stale.Reasons[0].Details, "--initial")
			require.Contains(t, stale.Reasons[0].Text, "Process 0 read "+hist.Value(held))
		}
	}
}
