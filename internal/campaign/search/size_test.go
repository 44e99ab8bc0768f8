package search

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
)

// Catches a system that needs all of its three nodes, and is accused of the outage.
func TestOnlyAWriteWithoutANodeShowsThatAClusterCanSpareIt(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*record.Evidence)
		want   bool
	}{
		"during a kill": {func(*record.Evidence) {}, true},
		"during a kill of a script": {func(e *record.Evidence) {
			e.Faults = []record.Fault{{Attempt: record.Installed, Unclear: true, Actions: e.Faults}}
		}, true},
		"invoked before the kill": {func(e *record.Evidence) { e.Ops[0].Invoke = 0 }, false},
		"acknowledged afterward":  {func(e *record.Evidence) { e.Ops[0].Return = time.Minute }, false},
		"with an unknown outcome": {func(e *record.Evidence) { e.Ops[0].Outcome = history.Info }, false},
		"only a read":             {func(e *record.Evidence) { e.Ops[0].F = history.Read }, false},
		"a read-only transaction": {func(e *record.Evidence) { e.Ops[0].F = history.Txn }, false},
		"a release":               {func(e *record.Evidence) { e.Ops[0].F = history.Release }, false},
		"an unproven kill":        {func(e *record.Evidence) { e.Faults[0].Attempt = record.Indeterminate }, false},
		"only a slow disk":        {func(e *record.Evidence) { e.Faults[0].Halted = nil }, false},
		"without terms":           {func(e *record.Evidence) { e.Observations[0].Term = 0 }, false},
	} {
		e := record.Evidence{
			Ops:          []history.Op{{F: history.Write, Outcome: history.OK, Invoke: 2 * time.Second, Return: 3 * time.Second}},
			Observations: []record.Observation{{Node: "n1", Term: 2}},
			Faults: []record.Fault{{Attempt: record.Installed, Down: []string{"n3"}, Halted: []string{"n3"},
				From: time.Second, To: 4 * time.Second}},
		}
		c.change(&e)
		require.Equal(t, c.want, hasToleratedALoss([]string{"n1", "n2", "n3"}, e), name)
	}
}
