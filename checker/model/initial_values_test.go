package model

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/history"
)

// Catches a hint to set the initial value when no single value explains the reads.
func TestInitialValues(t *testing.T) {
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
		t.Run(name, func(t *testing.T) { require.Equal(t, c.want, ObservedInitialValue(c.ops)) })
	}
}

// Catches an initial value that is counted as a client's operation.
func TestInitialValuesAreNotCounted(t *testing.T) {
	var e history.Event
	require.NoError(t, e.UnmarshalJSON([]byte(`{"process":0,"type":"ok","f":"txn","value":[["r","x",0],["w","x",1]]}`)))
	ops := []history.Op{{F: history.Txn, In: e.Value, Out: e.Value, Invoke: at(1), Return: at(2), Outcome: history.OK}}
	for model, want := range map[string]string{"registers": ", 1 operation.", Transactions: "1 transaction:"} {
		kinds := WithInitialValues(ops, "registers", history.Int(0))
		m, err := Find(model)
		require.NoError(t, err)
		require.Contains(t, Check(m, kinds, Guarantees{}).Summary, want)
	}
}
