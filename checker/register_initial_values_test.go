package checker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/history"
)

// sequence are events of one client, each later than the one before. The first two read what the register held first.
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

// Catches a method that forgets what registers held first, whatever the length of the history, and one that lets it
// come back.
func TestRegistersHeldSomethingFirst(t *testing.T) {
	check := func(events []history.Event, initial history.Value) Report {
		scan := func(take func([]history.Event) error) error { return take(events) }
		report, err := CheckStream(t.Context(), scan, func() []string { return nil }, Options{Initial: initial})
		require.NoError(t, err)
		return report
	}
	for _, writes := range []int{2, mostInMemory} {
		good := sequence(history.Int(0), history.Int(writes), writes)
		require.Equal(t, Pass, check(good, history.Int(0)).Verdict)
		refused := check(good, nil)
		require.Equal(t, Violation, refused.Verdict)
		require.Contains(t, refused.Reasons[0].Details, "If registers held 0 when the history began, say so: --initial 0")

		for _, held := range []history.Value{history.Int(0), nil} {
			stale := check(sequence(history.Int(0), held, writes), history.Int(0))
			require.Equal(t, Violation, stale.Verdict)
			require.NotContains(t, stale.Reasons[0].Details, "--initial")
			require.Contains(t, stale.Reasons[0].Text, "Process 0 read "+shown(held))
		}
	}
}

// Catches a hint at the option where no single value explains what was read.
func TestFirstValues(t *testing.T) {
	txn := func(from, to int, did string) history.Op {
		var events []history.Event
		e := history.Event{F: history.Txn}
		require.NoError(t, e.UnmarshalJSON([]byte(`{"process":0,"type":"ok","f":"txn","value":`+did+`}`)))
		events = append(events, e)
		return history.Op{F: history.Txn, In: events[0].Value, Out: events[0].Value, Invoke: at(from),
			Return: at(to), Outcome: history.OK}
	}
	for name, c := range map[string]struct {
		ops  []history.Op
		want history.Value
	}{
		"nothing":          {[]history.Op{operation(1, 0, 1, history.Read, nil, nil, history.OK)}, nil},
		"before any write": {[]history.Op{read(1, 0, 1, 5), write(1, 2, 3, 5)}, history.Int(5)},
		"written by then":  {[]history.Op{read(1, 0, 3, 5), write(2, 2, 4, 5)}, nil},
		"replaced by a cas": {[]history.Op{maybeCAS(1, 0, 5, 6), operation(2, 1, 2, history.CAS, history.Pair{5, 6},
			nil, history.OK)}, nil},
		"replaced at once": {[]history.Op{operation(2, 1, 2, history.CAS, history.Pair{5, 6}, nil, history.OK)},
			history.Int(5)},
		"two values": {[]history.Op{read(1, 0, 1, 5), read(1, 2, 3, 6)}, nil},
		"two registers of one": {[]history.Op{txn(0, 1, `[["r","x",5],["r","y",5]]`), txn(2, 3, `[["w","x",6],["r","y",5]]`)},
			history.Int(5)},
		"its own write": {[]history.Op{txn(0, 1, `[["w","x",5],["r","x",5]]`)}, nil},
	} {
		t.Run(name, func(t *testing.T) { require.Equal(t, c.want, unwritten(c.ops)) })
	}
}

// Catches what registers held first, when it counts as an operation that somebody asked for.
func TestFirstValuesAreNoOperations(t *testing.T) {
	var e history.Event
	require.NoError(t, e.UnmarshalJSON([]byte(`{"process":0,"type":"ok","f":"txn","value":[["r","x",0],["w","x",1]]}`)))
	ops := []history.Op{{F: history.Txn, In: e.Value, Out: e.Value, Invoke: at(1), Return: at(2), Outcome: history.OK}}
	for model, want := range map[string]string{"registers": ", 1 operation.", Transactions: "1 transaction:"} {
		kinds := begun(ops, "registers", history.Int(0))
		m, err := findModel(model)
		require.NoError(t, err)
		require.Contains(t, m.judge(kinds).Summary, want)
	}
}
