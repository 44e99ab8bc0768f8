package register

import (
	"bytes"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/cost"
	"coup/checker/txn"
	"coup/history"
)

// Catches a window that rejects transactions because it does not know the earlier ones, and one that detects nothing.
func TestTransactionsAreCheckedLive(t *testing.T) {
	var text bytes.Buffer
	require.NoError(t, cost.Recording{Ops: 3 * liveWindow, Clients: 10, Lists: true}.Write(&text))
	events, _, err := history.Decode(&text)
	require.NoError(t, err)
	live := NewLive()
	live.Isolation = txn.Strictest
	for i := range events {
		require.NoError(t, live.Take(&events[i]))
		require.Less(t, len(live.transactions.latest), liveWindow)
	}
	require.Nil(t, live.Violation())
	require.Greater(t, live.CheckedUntil(), events[len(events)*3/4].Time)

	process, last := 1_000_000, events[len(events)-1]
	for i := range 2 * liveWindow { // each transaction misses its predecessor's write
		for _, kind := range []history.Type{history.Invoke, history.OK} {
			last.Index++
			last.Time += time.Microsecond
			e := history.Event{Index: last.Index, Time: last.Time, Process: process, Type: kind,
				F: history.Txn, Value: history.ListOf(
					history.ListOf(history.Text("r"), history.Text("lost"), history.ListOf()),
					history.ListOf(history.Text("append"), history.Text("lost"), history.Int(i)),
				)}
			require.NoError(t, live.Take(&e))
		}
	}
	require.Contains(t, live.Violation().String(), "which strict-serializable forbids")
}
