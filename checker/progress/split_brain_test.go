package progress

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
)

// Catches a demoted primary that is accused of refusing requests because it served beside its successor for a while,
// and a node that stops serving but is taken for a demoted primary.
func TestASplitBrainDoesNotRequireEveryNodeToServe(t *testing.T) {
	const all = "n1 n2 n3"
	nodes := strings.Fields(all)
	// The phases are the warm-up, the first 10 s of the fault, the next 50 s, and the rest of the run.
	phaseOf := func(ms int) int { return min(ms/10_000, 2) + min(ms/70_000, 1) }
	splitBrain := [4]string{"n1", "n1", "n1 n2", "n2"}
	for name, c := range map[string]struct {
		writes, reads [4]string // the nodes that serve in each phase
		stopped       string
	}{
		"only the primary serves": {splitBrain, splitBrain, ""},
		"replicas serve reads":    {splitBrain, [4]string{all, all, all, all}, ""},
		"the second primary is demoted": {[4]string{"n1", "n2", "n2 n3", "n3"},
			[4]string{"n1", "n2", "n2 n3", "n3"}, ""},
		"the former primary refuses reads, too": {splitBrain, [4]string{all, all, all, "n2 n3"}, "n1"},
		"all nodes served from the start":       {[4]string{all, all, all, "n2"}, [4]string{all, all, all, all}, "n1"},
		"all nodes served after a slow start":   {[4]string{"n1", all, all, "n2"}, [4]string{all, all, all, all}, "n1"},
		"two nodes serve in the end": {[4]string{"n1", "n1", "n1 n2", "n2 n3"},
			[4]string{all, all, all, all}, "n1"},
	} {
		e := record.Evidence{Faults: []record.Fault{fault("isolate", 10_000, 60_000)},
			Timeline: record.Timeline{Load: at(1), Quiet: at(80_000), Again: at(80_000), End: at(90_000)}}
		for ms := 100; ms < 90_000; ms += 100 {
			node := nodes[ms/100%3]
			add := func(op history.Op, serving [4]string) {
				if op.Asked = node; !strings.Contains(serving[phaseOf(ms)], node) {
					op = failed(op)
				}
				e.Ops = append(e.Ops, op)
			}
			add(write(1, ms, ms+10, int64(ms)), c.writes)
			add(read(2, ms+20, ms+30, int64(ms)), c.reads)
		}
		found := Availability(e, Options{Members: nodes, Operations: []history.F{history.Read, history.Write}})
		if c.stopped == "" {
			require.Empty(t, found.Broken, name)
			require.Empty(t, found.Unknown, name)
		} else {
			require.Contains(t, fmt.Sprint(found.Broken), " at "+c.stopped+" succeeded from", name)
		}
	}
}

// Catches a lock service that is taken for a primary with replicas, because one node granted the few locks of a period.
func TestANodeThatFindsALockHeldIsNoReplica(t *testing.T) {
	acquire := func(node, failure string) *history.Op {
		if failure == "" {
			return &history.Op{F: history.Acquire, Asked: node, Outcome: history.OK}
		}
		return &history.Op{F: history.Acquire, Asked: node, Outcome: history.Fail, Error: failure}
	}
	var before, since Work
	before.Take(acquire("n1", ""))
	before.Take(acquire("n2", history.ErrorHeld))
	for range 2 * minSample {
		before.Follow(acquire("n1", ""))
		before.Follow(acquire("n2", ""))
		since.Take(acquire("n1", "broken"))
		since.Take(acquire("n2", ""))
	}
	options := Options{Model: "lock", Operations: []history.F{history.Acquire}}
	require.Equal(t, "[acquire n1]", fmt.Sprint(Lacks(&before, &since, []string{"n1", "n2"}, options)))
}
