package progress

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
)

// Catches a node that notifies waiting clients too late, and a false alarm when the delay was caused by a fault or a
// stalled machine.
func TestBlockedClientsAreNotifiedInTime(t *testing.T) {
	waited := history.Op{
		F: history.Watch, Key: "k", Node: "n1", Invoke: 10 * time.Second, Return: 11 * time.Second, Outcome: history.Fail,
		Error: history.ErrorLate + ": n1 has told others",
	}
	for name, c := range map[string]struct {
		evidence record.Evidence
		broken   bool
	}{
		"all was well": {record.Evidence{}, true},
		"a fault": {record.Evidence{Faults: []record.Fault{{Attempt: record.Installed, Begun: 9 * time.Second,
			Cleared: record.Never}}}, false},
		"just healed": {record.Evidence{Faults: []record.Fault{{Attempt: record.Installed, Begun: time.Second,
			Cleared: 9 * time.Second}}},
			false},
		"healed long ago": {record.Evidence{Faults: []record.Fault{{Attempt: record.Installed, Begun: time.Second,
			Cleared: 3 * time.Second}}},
			true},
		"healed within the failover time": {record.Evidence{Faults: []record.Fault{{Attempt: record.Installed,
			Begun: time.Second, Cleared: 7500 * time.Millisecond}}}, true},
		"a standstill": {record.Evidence{Stalls: []record.Span{{From: 10 * time.Second, To: 10500 * time.Millisecond}}},
			false},
	} {
		c.evidence.Ops, c.evidence.Timeline.End = []history.Op{waited}, 20*time.Second
		found := Availability(c.evidence, Options{})
		require.Equal(t, c.broken, len(found.Broken) > 0, "%s: %v", name, found.Broken)
	}
}
