package progress

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
)

func TestEachClassOfWorkMustSucceed(t *testing.T) {
	for _, outcome := range []history.Type{history.OK, history.Fail} {
		var before, since Work
		before.Expect("delete")
		for range 10 {
			since.Take(&history.Op{F: history.Read, Outcome: history.OK})
			since.Take(&history.Op{F: history.Write, Outcome: history.OK})
			since.Take(&history.Op{F: history.Delete, Class: "delete", Outcome: outcome})
		}
		declared := Options{Operations: []history.F{history.Read, history.Write, history.Delete}}
		lacks := Lacks(&before, &since, nil, declared)
		require.Equal(t, outcome == history.Fail, len(lacks) == 1 && lacks[0].Kind == "delete", "%v", lacks)
		require.Len(t, Lacks(&before, &since, nil, Options{}), len(lacks)+1, "cas is required unless it is left out")
	}
}

func TestALeaseMustExpireWithoutFaults(t *testing.T) {
	at := func(second int, op history.Op) history.Op {
		op.Key, op.Invoke = "k", time.Duration(second)*time.Second
		op.Return = op.Invoke + time.Millisecond
		return op
	}
	for model, ops := range map[string][2]history.Op{
		"ephemeral": {{F: history.Write, Outcome: history.OK}, {F: history.Read, Outcome: history.OK, Out: history.Int(1)}},
		"lock": {{F: history.Acquire, Outcome: history.OK, Out: history.Int(1)},
			{F: history.Acquire, Outcome: history.Fail, Error: history.ErrorHeld}},
	} {
		check := func(seen int, faults ...record.Fault) []record.Anomaly {
			a := newAvailability(record.Evidence{Ops: []history.Op{at(1, ops[0]), at(seen, ops[1])}, Faults: faults},
				Options{Model: model})
			a.unexpiredLease()
			return a.found.Anomalies
		}
		require.Empty(t, check(15), model)
		require.Equal(t, record.AnomalyUnexpiredLease, check(18)[0].Kind, model)
		require.Empty(t, check(18, record.Fault{Attempt: record.Installed, Begun: 5 * time.Second, Cleared: 6 * time.Second}),
			model)
	}
}
