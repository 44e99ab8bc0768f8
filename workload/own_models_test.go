package workload

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/checker/specification"
	"coup/history"
)

// A referenceStore executes one request against the objects that it holds.
type referenceStore func(history.Input) history.Value

// referenceStores holds, by workload, a function that returns an empty store. If faulty is true, the store has a bug
// that the workload must detect. The test file of each built-in workload with a Porcupine model adds its entry.
var referenceStores = map[string]func(faulty bool) referenceStore{}

func hasOwnModel(w Workload) bool {
	_, own := specification.WorkloadOf(w.Model())
	return own
}

// runOn runs a workload on a store that responds at once. Every 7th request fails, and every 50th response is lost.
func runOn(t *testing.T, w Workload, store referenceStore) []history.Op {
	var events []history.Event
	now := time.Duration(0)
	run := func(g Generator) {
		for next := g.Next(now); next.Kind != Done; next = g.Next(now) {
			if next.Kind == Wait {
				now = next.At
				continue
			}
			op, n := next.Op, len(events)/2
			invoked, done := op.Invocation(now), op.Invocation(now+1)
			now += 2
			invoked.Index, done.Index, done.Type = int64(2*n), int64(2*n+1), history.Fail
			if n%7 != 6 {
				result := store(history.Input{Operation: op.F.String(), Key: op.Key, Argument: op.Value, Process: op.Process})
				if done.Type = history.Info; n%50 != 49 {
					done.Type, done.Value = history.OK, result
				}
			}
			events = append(events, invoked, done)
			g.Completed(done)
		}
	}
	nodes := []string{"n1", "n2"}
	load := w.Load(Options{Seed: 1, Nodes: nodes, Until: 5 * time.Second, Varied: true, Readers: 2})
	run(load)
	final := load.Final(FinalReadOptions{Nodes: nodes})
	run(final)
	require.Empty(t, final.Missing())
	ops, err := history.Ops(events)
	require.NoError(t, err)
	return ops
}

// Each workload with a Porcupine model passes on a correct store, and fails on a faulty one.
func TestOwnModelsFindTheirBugs(t *testing.T) {
	registerForTest(t, stack("test-stack"))
	for _, w := range All() {
		if !hasOwnModel(w) {
			continue
		}
		newStore := referenceStores[w.Name()]
		require.NotNil(t, newStore, "add %s to referenceStores, in the workload's own test file", w.Name())
		for faulty, want := range map[bool]record.Verdict{false: record.Pass, true: record.Violation} {
			for _, model := range []string{"", w.Model()} {
				report := checker.CheckHistory(t.Context(), runOn(t, w, newStore(faulty)), nil, checker.Options{Model: model})
				require.Equal(t, want, report.Verdict, "%s: %v", w.Name(), report.Reasons)
			}
		}
	}
}
