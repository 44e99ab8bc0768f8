package checker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/history"
)

// Catches a node that tells those too late who wait for a change, and one that is accused of it for a fault, or for a
// machine that stood still.
func TestWhoWaitsIsToldInTime(t *testing.T) {
	waited := history.Op{
		F: history.Watch, Key: "k", Node: "n1", Invoke: 10 * time.Second, Return: 11 * time.Second, Outcome: history.Fail,
		Error: history.ErrorLate + ": n1 has told others",
	}
	for name, c := range map[string]struct {
		evidence Evidence
		broken   bool
	}{
		"all was well": {Evidence{}, true},
		"a fault":      {Evidence{Faults: []Fault{{Attempt: Installed, Begun: 9 * time.Second, Cleared: Never}}}, false},
		"just healed": {Evidence{Faults: []Fault{{Attempt: Installed, Begun: time.Second, Cleared: 9 * time.Second}}},
			false},
		"healed long ago": {Evidence{Faults: []Fault{{Attempt: Installed, Begun: time.Second, Cleared: 3 * time.Second}}},
			true},
		"a standstill": {Evidence{Stalls: []Span{{From: 10 * time.Second, To: 10500 * time.Millisecond}}}, false},
	} {
		c.evidence.Ops, c.evidence.Timeline.End = []history.Op{waited}, 20*time.Second
		found := Availability(c.evidence, Options{})
		require.Equal(t, c.broken, len(found.Broken) > 0, "%s: %v", name, found.Broken)
	}
}
