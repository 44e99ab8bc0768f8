package txn

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/history"
)

// A replica is one copy of a causally consistent store. It applies a transaction once it has all those that the writer
// had observed. Between two writes to a key, the one with the later clock wins.
type replica struct {
	held    map[int]version
	applied []int // transaction counts, by the replica that accepted them
	clock   int
}

type version struct{ key, value, clock, from int }

type change struct {
	writes []version
	needs  []int
}

// causalHistory returns a history of clients that each stick to one replica. If early is set, some transactions are
// delivered too early. If torn is set, some are delivered without one of their writes.
func causalHistory(t testing.TB, txns, clients int, early, torn bool) *History {
	random := rand.New(rand.NewPCG(uint64(txns), 3))
	replicas, sent := make([]replica, 4), make([][]change, 4)
	for i := range replicas {
		replicas[i] = replica{held: make(map[int]version), applied: make([]int, 4)}
	}
	h := New()
	for i := range txns {
		for range 6 { // deliver
			to, from := &replicas[random.IntN(4)], random.IntN(4)
			at := to.applied[from]
			if at == len(sent[from]) {
				continue
			}
			c := sent[from][at]
			ready := !slices.ContainsFunc([]int{0, 1, 2, 3}, func(r int) bool { return r != from && c.needs[r] > to.applied[r] })
			if !ready && !(early && random.IntN(2) == 0) {
				continue
			}
			to.applied[from]++
			left := torn && random.IntN(10) == 0
			for _, v := range c.writes {
				if old := to.held[v.key]; !left && (v.clock > old.clock || v.clock == old.clock && v.from >= old.from) {
					to.held[v.key] = v
				}
				left = false
				to.clock = max(to.clock, v.clock)
			}
		}
		client := random.IntN(clients)
		r := &replicas[client%4]
		r.clock++
		c := change{needs: slices.Clone(r.applied)}
		var ops []history.Value
		key := 0
		for n := range 4 {
			if n%2 == 0 {
				key = i/100*3 + random.IntN(10)
			} else { // overwrite the value that was read, which reveals the order of the two
				v := version{key, 4*i + n + 1, r.clock, client % 4}
				c.writes, r.held[key] = append(c.writes, v), v
				ops = append(ops, history.ListOf(history.Text("w"), history.Int(key), history.Int(v.value)))
				continue
			}
			found := history.Value(history.Absent{})
			if v, any := r.held[key]; any {
				found = history.Int(v.value)
			}
			ops = append(ops, history.ListOf(history.Text("r"), history.Int(key), found))
		}
		sent[client%4] = append(sent[client%4], c)
		r.applied[client%4]++
		op := history.Op{F: history.Txn, Process: client, Outcome: history.OK, Invoke: time.Duration(2 * i),
			Return: time.Duration(2*i + 1), In: history.ListOf(ops...)}
		op.Out = op.In
		require.NoError(t, h.Add(&op))
	}
	return h
}

// Catches a level that rejects a replicated store which satisfies it, and one that misses a replica that applies a
// transaction too early or only in part.
func TestCausallyConsistentReplicas(t *testing.T) {
	for _, test := range []struct {
		name, holds, broken string
		early, torn         bool
	}{
		{"sound", "causal", "prefix", false, false},
		{"one comes too early", "read-atomic", "causal", true, false},
		{"one is torn", "read-committed", "read-atomic", false, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			result := causalHistory(t, 2000, 20, test.early, test.torn).Check()
			require.Empty(t, result.Unjudged)
			for _, name := range []string{test.holds, test.broken} {
				level, err := FindLevel(name)
				require.NoError(t, err)
				require.Equal(t, name == test.holds, level.Holds(result.Anomalies), name)
			}
		})
	}
}

// Catches a transaction that reads its own append and is then assumed to have observed a transaction of an unrelated
// process. This would reject correct stores, or exhaust memory in the search for a path between the two.
func TestCausalityOfManyProcesses(t *testing.T) {
	appends := func(key string, element int) history.Value {
		return history.ListOf(history.Text("append"), history.Text(key), history.Int(element))
	}
	finds := func(key string, elements ...history.Value) history.Value {
		return history.ListOf(history.Text("r"), history.Text(key), history.ListOf(elements...))
	}
	txns := [][]history.Value{{appends("x", 1), finds("x", history.Int(1)), finds("y")}}
	for element := range lanes - 1 {
		txns = append(txns, []history.Value{appends("z", element)})
	}
	txns = append(txns, []history.Value{finds("x"), appends("y", 1)}, // forms a write skew with the first
		[]history.Value{finds("y", history.Int(1))})
	h := New()
	for process, ops := range txns {
		op := history.Op{F: history.Txn, Process: process, Outcome: history.OK, Return: time.Second,
			In: history.ListOf(ops...), Out: history.ListOf(ops...)}
		require.NoError(t, h.Add(&op))
	}
	anomalies := h.Check().Anomalies
	for name, holds := range map[string]bool{"causal": true, "snapshot-isolation": true, "serializable": false} {
		level, err := FindLevel(name)
		require.NoError(t, err)
		require.Equal(t, holds, level.Holds(anomalies), name)
	}
}
