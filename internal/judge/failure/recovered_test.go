package failure

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/history"
)

func TestAKnownMessageHidesNoOtherOutage(t *testing.T) {
	unknown := func(kind record.AnomalyKind, served bool) bool {
		message := record.Anomaly{Kind: kind, Nodes: []string{"n1"}, Since: time.Second, At: time.Second,
			Crash: &record.Crash{Line: "panic: the cache is out of date"}}.Reason(record.Violation, "n1 logged it.")
		outage := record.Anomaly{Kind: record.AnomalyOutage, Since: 9 * time.Second}.Reason(record.Unavailable, "It hung.")
		run := Run{Members: []string{"n1"}}
		run.Known = []checker.KnownFailure{{Signature: groupSentences([]record.Reason{message}, run)[0].Signature, Link: "issue"}}
		if served {
			run.Ops = []history.Op{{Node: "n1", Outcome: history.OK, Invoke: 5 * time.Second, Return: 6 * time.Second}}
		}
		failures := groupSentences([]record.Reason{message, outage}, run)
		require.NotEmpty(t, failures[0].Known)
		return failures[len(failures)-1].Known == ""
	}
	require.False(t, unknown(record.AnomalyLoggedCrash, false), "the crash explains the outage")
	require.True(t, unknown(record.AnomalyLoggedCrash, true))
	require.True(t, unknown(record.AnomalyCorruptState, false))
}
