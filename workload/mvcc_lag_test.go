package workload

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/history"
)

// Catches a lagging node that has no watch open when it catches up, or on which clients waste their time.
func TestALaggingNodeGetsLongStreamsAndNoOtherRequests(t *testing.T) {
	o := Options{Nodes: []string{"n1", "n2", "n3"}, Concurrency: 10, Keys: 3, Rate: 200, Until: time.Minute}
	o.Capabilities.WatchStream = true
	g := newMultiVersion(o).(*multiVersion)
	var now time.Duration
	var revision uint64
	var long []Op
	// run completes everything but long streams at once, and returns the other requests to n2 and the written keys.
	run := func(length time.Duration) (atLagging int, written map[string]bool) {
		written = map[string]bool{}
		for end := now + length; now < end; {
			next := g.Next(now)
			if next.Kind != Invoke {
				now = next.At
				continue
			}
			done := next.Op.Invocation(now)
			if request, _ := history.ParseStreamRequest(done.Value); request.Duration == longStream {
				long = append(long, next.Op)
				continue
			}
			if done.Type = history.OK; done.F == history.Write {
				revision++
				done.Revision, written[done.Key] = revision, true
			}
			if done.Node == "n2" && done.F != history.WatchStream {
				atLagging++
			}
			g.Completed(done)
		}
		return atLagging, written
	}
	run(time.Second)
	g.Notify(now, Notice{Kind: FallingBehind, Nodes: []string{"n2"}})
	atLagging, _ := run(20 * time.Second)
	require.Zero(t, atLagging)
	require.Len(t, long, 2)

	g.Notify(now, Notice{Kind: FaultHealed, Nodes: []string{"n2"}})
	atLagging, written := run(2 * time.Second)
	require.Positive(t, atLagging)
	for _, op := range long {
		require.Equal(t, "n2", op.Node)
		require.Greater(t, op.Timeout(time.Second), longStream)
		require.True(t, written[op.Key], "the key has been retired, but the watches still need changes")
	}
}
