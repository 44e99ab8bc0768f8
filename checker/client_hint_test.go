package checker

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/internal/checkertest"
	"coup/checker/model"
	"coup/checker/record"
	"coup/history"
)

// A violation before the first fault stays one, but its hint must name the mistake that the history suggests.
func TestSetupHint(t *testing.T) {
	stale := func(ms int) []history.Op {
		return []history.Op{write(90, ms, ms+1, -5), write(90, ms+10, ms+11, -6), read(90, ms+20, ms+21, -5)}
	}
	unwritten := func(ms int) []history.Op { return []history.Op{write(90, ms, ms+1, -6), read(90, ms+20, ms+21, -7)} }
	failed := stale(2000)
	failed[0].Outcome = history.Fail
	refused := stale(20_000)
	refused[0].Outcome, refused[0].Error = history.Fail, "timed out"
	confirmed := append(stale(2000)[:2],
		checkertest.Operation(90, 2020, 2021, history.CAS, history.Pair{-5, -7}, nil, history.OK))
	repeated := stale(20_000)
	repeated[1] = checkertest.Operation(90, 20_010, 20_011, history.CAS, history.Pair{-5, -6}, nil, history.Fail)
	repeated[1].Error = history.ErrorMismatch
	repeated[2].Out = history.Int(-6)
	// A slow write is read, overwritten, and read again.
	returned := func(ms, acknowledged int) []history.Op {
		return []history.Op{write(91, ms, ms+acknowledged, -5), read(90, ms+2, ms+3, -5), write(90, ms+10, ms+11, -6),
			read(90, ms+20, ms+21, -5), write(90, ms+30, ms+31, -6)}
	}
	atReplica := func(ops []history.Op) []history.Op {
		for i := range ops {
			if ops[i].F == history.Read {
				ops[i].Node = "replica"
			}
		}
		return ops
	}
	// A write that timed out is read, overwritten, and read again at a replica. Then another node returns a value.
	timedOut := func(next int64) []history.Op {
		ops := atReplica(returned(2000, 1))
		ops[0].Outcome, ops[0].Return = history.Info, history.Never
		return append(ops, read(90, 2024, 2025, next))
	}
	atLeader := stale(2000)
	atLeader[2].Node = "leader"
	for name, c := range map[string]struct {
		ops     []history.Op
		options Options
		hint    string
	}{
		"stale read": {atReplica(stale(2000)), Options{Client: "it"},
			`before any fault was injected.* Stale reads .*consistency = "stale-reads"`},
		"read of a later write": {append(stale(2000)[:2], read(90, 2020, 2021, -6), read(90, 2030, 2031, -7),
			write(90, 2040, 2041, -7)), Options{Client: "it"}, "Check that it maps .*nodes replicate.*has a bug"},
		"value never written":      {unwritten(2000), Options{Client: "it"}, "Check that it uses the requested key"},
		"failed write was read":    {failed, Options{Client: "it"}, "Check that it reports fail only"},
		"failed after a fault":     {refused, Options{Client: "it"}, `error "timed out". Check that it reports fail only`},
		"cas ran twice":            {repeated, Options{Client: "it"}, "runs twice"},
		"write ran twice":          {returned(20_000, 15), Options{Client: "it"}, "taken effect twice"},
		"write had returned":       {returned(20_000, 5), Options{Client: "it"}, "^$"},
		"no evidence of lag":       {atReplica(returned(2000, 15)), Options{Client: "it"}, "under way.* twice"},
		"no read in between":       {timedOut(-5)[:5], Options{Client: "it"}, "^The write .* unknown outcome.* twice"},
		"stale at the leader":      {atLeader, Options{Client: "it"}, "^$"},
		"more than stale reads":    {append(atReplica(stale(2000)), unwritten(20_000)...), Options{Client: "it"}, "^$"},
		"repeated after a timeout": {timedOut(-5), Options{Client: "it"}, "^The write .* unknown outcome.* twice"},
		"only one replica lags":    {timedOut(-6), Options{Client: "it"}, "Stale reads"},
		"missing key":              {[]history.Op{read(90, 2000, 2001, 0)}, Options{Client: "it"}, "null for a missing key"},
		"cas does not compare":     {confirmed, Options{Client: "it"}, "compares the value in a cas"},
		"coup's own client":        {unwritten(2000), Options{}, "^$"},
		"after the first fault":    {unwritten(20_000), Options{Client: "it"}, "^$"},
		"later window":             {unwritten(2000), Options{Client: "it", Continued: true}, "^$"},
	} {
		t.Run(name, func(t *testing.T) {
			e := passingRun()
			if name == "stale at the leader" {
				e.Observations = append(e.Observations, record.Observation{Node: "leader", Role: "leader"})
			}
			if name == "missing key" {
				c.ops[0].Out = history.Int(0)
			}
			for _, op := range append(c.ops, read(90, 61_500, 61_501, -6)) {
				e.Ops = append(e.Ops, on(op, "odd"))
			}
			report := Check(t.Context(), e, c.options)
			require.Equal(t, record.Violation, report.Verdict)
			require.Regexp(t, c.hint, report.Reasons[0].Hint)
		})
	}
}

func TestSetupAdvice(t *testing.T) {
	// Each of three nodes gets a write and two reads.
	replies := func(reply func(written int) history.Value) (ops []history.Op) {
		for i := 1; i <= 3; i++ {
			w, r := write(i, 10*i, 10*i+1, int64(i)), read(i, 10*i+2, 10*i+3, 1)
			w.Node, r.Node, r.Out = fmt.Sprint("n", i), fmt.Sprint("n", i), reply(i)
			ops = append(ops, w, r, r)
		}
		return ops
	}
	swapped := checkertest.Operation(1, 2, 3, history.CAS, history.Pair{1, 2}, nil, history.Fail)
	swapped.Error = history.ErrorMismatch
	for want, ops := range map[string][]history.Op{
		"written through it":       replies(func(i int) history.Value { return history.Int(i) }),
		"Stale reads explain":      replies(func(int) history.Value { return history.Int(1) }),
		"with its type unchanged":  replies(func(i int) history.Value { return history.Text(fmt.Sprint(i)) }),
		"no read returned a value": replies(func(int) history.Value { return nil }),
		"no cas succeeded":         {write(1, 0, 1, 1), swapped, swapped, swapped, read(1, 4, 5, 1)},
		"in the right order":       {write(1, 0, 1, 1), swapped},
	} {
		require.Contains(t, setupAdvice(ops, ops[len(ops)-1].Return, Options{Client: "it"}), want)
	}
	advise := func(ops []history.Op) string { return setupAdvice(ops, ops[len(ops)-1].Return, Options{Client: "it"}) }
	require.Equal(t, staleReadsAdvice, advise(replies(func(int) history.Value { return history.Int(1) })))
	onlyFirst := replies(func(i int) history.Value { return map[int]history.Value{1: history.Int(1)}[i] })
	require.Regexp(t, "not on localhost.*stale-reads", advise(onlyFirst))
	require.NotContains(t, setupAdvice(nil, 0, Options{Client: "it", Members: []string{"n1"}}), "replicate")
}

// Catches advice to weaken the guarantee of a store whose leader has served a stale read.
func TestNoAdviceForAStoreThatServesOnlyAtItsLeader(t *testing.T) {
	at := func(node string, op history.Op) history.Op {
		op.Node = node
		return op
	}
	refusal := func(node string, ms int) history.Op {
		return at(node, checkertest.Operation(9, ms, ms+1, history.Read, nil, nil, history.Fail))
	}
	redirected := at("n1", read(3, 30, 31, 1))
	redirected.Asked = "n2"
	writes := []history.Op{at("n1", write(1, 10, 11, 1)), at("n1", write(1, 20, 21, 2))}
	for name, rest := range map[string][]history.Op{
		"the others refuse":   {refusal("n2", 12), refusal("n3", 14), at("n1", read(2, 30, 31, 1))},
		"the others redirect": {redirected},
		"a new leader":        {refusal("n2", 12), refusal("n2", 22), at("n2", read(2, 30, 31, 1))},
	} {
		require.Empty(t, setupAdvice(slices.Concat(writes, rest), redirected.Return, Options{Client: "it"}), name)
	}
	follower := []history.Op{refusal("n2", 1), refusal("n2", 3), at("n2", read(2, 30, 31, 1))}
	require.Equal(t, staleReadsAdvice,
		setupAdvice(slices.Concat(writes, follower), redirected.Return, Options{Client: "it"}))
}

func TestAStandInForAMissingKeyIsNamedDuringAWrite(t *testing.T) {
	symptom := func(value history.Value, acknowledged int) string {
		miss := checkertest.Operation(2, 10, 20, history.Read, nil, value, history.OK)
		return readSymptom([]history.Op{write(1, 1, acknowledged, 7), miss, miss}, miss.Return)
	}
	require.Regexp(t, "null for a missing key.*empty string", symptom(history.Text(""), 30))
	require.Regexp(t, "null for a missing key.*returned 0", symptom(history.Int(0), 30))
	require.NotContains(t, symptom(history.Int(0), 5), "missing key")
	require.NotContains(t, symptom(history.Text("7"), 30), "missing key")
}

func TestEveryModelQuotesTheErrorOfAFailedWrite(t *testing.T) {
	one, key := history.Int(1), history.Text("k")
	step := func(f string, v history.Value) history.Value {
		return history.ListOf(history.ListOf(history.Text(f), key, v))
	}
	for name, c := range map[string]struct {
		options     Options
		write, read history.F
		in, out     history.Value
	}{
		"weak register": {Options{Consistency: "stale-reads"}, history.Write, history.Read, one, one},
		"set":           {Options{Model: "set"}, history.Add, history.Read, one, history.ListOf(one)},
		"transaction": {Options{Model: model.Transactions}, history.Txn, history.Txn,
			step("append", one), step("r", history.ListOf(one))},
	} {
		ops := []history.Op{checkertest.Operation(0, 1, 2, c.write, c.in, nil, history.Fail),
			checkertest.Operation(1, 3, 4, c.read, nil, c.out, history.OK)}
		if ops[0].Error = "timed out"; c.read == history.Txn {
			ops[1].In = step("r", nil)
		}
		require.Contains(t, Check(t.Context(), record.Evidence{Ops: ops}, c.options).Reasons[0].Hint, `"timed out"`, name)
	}
}
