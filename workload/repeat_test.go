package workload

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/history"
)

// Catches a workload whose refused requests are never repeated, or are repeated with a value that is not unique.
func TestEveryWorkloadRepeatsItsRequests(t *testing.T) {
	for _, w := range All() {
		if w.Model() == "lock" || w.Model() == "ephemeral" || hasOwnModel(w) {
			continue
		}
		g := w.Load(Options{Nodes: []string{"n1"}, Varied: true, Readers: 1, Scans: true})
		for now := time.Duration(0); now < 3*time.Second; now += time.Millisecond {
			next := g.Next(now)
			if next.Kind != Invoke || next.Op.F == history.Watch {
				continue
			}
			done := next.Op.Invocation(now)
			done.Type = history.Fail
			g.Completed(done)
			again, ok := Repeat(g, next.Op)
			require.True(t, ok, "%s: %v", w.Name(), next.Op)
			require.Equal(t, next.Op.Key, again.Key, w.Name())
			if _, changes := changedKey(done); changes && done.Value != nil && w.Model() != "bank" {
				require.NotEqual(t, done.Value, again.Value, w.Name())
			}
			done.F, done.Value = again.F, again.Value
			g.(Repeater).Repeated(done)
		}
	}
}

// Catches a silent watch that no long stream confirms, and a correct store that has to wait for one.
func TestASilentWatchIsConfirmed(t *testing.T) {
	for _, silent := range []bool{false, true} {
		o := Options{Nodes: []string{"n1"}, Concurrency: 2}
		o.Capabilities.WatchStream = true
		g := newMultiVersion(o).(*multiVersion)
		var open []history.Event
		var long []string // the keys of the long streams
		revision, compactions, provoked := uint64(0), 0, 0
		for now := time.Duration(0); now < 10*time.Second || g.Confirming(); now += time.Millisecond {
			require.Less(t, now, time.Minute)
			if now == time.Second {
				g.Maintained(history.Event{Type: history.OK, Key: "k1", Value: history.Int(revision)})
			}
			if next := g.Next(now); next.Kind == Invoke {
				request, _ := history.ParseStreamRequest(next.Op.Value)
				if open = append(open, next.Op.Invocation(now+request.Duration)); request.Duration > defaultMaxWait {
					long = append(long, next.Op.Key)
				}
			}
			open = slices.DeleteFunc(open, func(e history.Event) bool {
				switch e.Type = history.OK; {
				case e.Time > now:
					return false
				case e.F == history.Compact:
					compactions++
				case e.F == history.Write:
					if revision++; slices.Contains(long, e.Key) {
						provoked++
					}
					e.Revision = revision
				case e.F == history.WatchStream && silent:
					e.Value = history.ListOf(history.ListOf())
				case e.F == history.WatchStream:
					e.Value = history.ListOf(history.ListOf(history.ListOf(history.Int(revision), history.Int(1))))
				}
				g.Completed(e)
				return true
			})
		}
		require.Equal(t, []bool{silent, silent, silent}, []bool{len(long) > 0, compactions > 0, provoked > 10})
	}
}

// Catches a repetition with another value, and one on a key that may already hold the value.
func TestAValueIsRepeatedOnANewKey(t *testing.T) {
	for _, w := range All() {
		if w.Model() == "lock" || w.Model() == "ephemeral" || w.Model() == "bank" || hasOwnModel(w) {
			continue
		}
		g, used := w.Load(Options{Nodes: []string{"n1"}, Varied: true, Readers: 1}), map[string]bool{}
		for now := time.Duration(0); now < time.Second; now += time.Millisecond {
			next := g.Next(now)
			if next.Kind != Invoke {
				continue
			}
			done := next.Op.Invocation(now)
			done.Type, used[done.Key] = history.Fail, true
			g.Completed(done)
			if _, number := done.Value.(history.Int); number && done.F.Changes() {
				again, ok := RepeatValue(g, next.Op)
				require.True(t, ok, w.Name())
				require.Equal(t, done.Value, again.Value, w.Name())
				require.False(t, used[again.Key], w.Name())
				used[again.Key] = true
			}
		}
	}
	again, _ := RepeatValue(new(appends), Op{F: history.Txn, Value: history.ListOf(appendOf("old", 7))})
	require.Equal(t, history.ListOf(appendOf("1", 7)), again.Value)
}

func TestARepetitionMakesRoomInAFullQueue(t *testing.T) {
	g := queueWorkload.Load(Options{Nodes: []string{"n1"}}).(*queue)
	refused := g.enqueue(g.active[0])
	for _, want := range []history.F{history.Enqueue, history.Dequeue, history.Enqueue} {
		op, _ := g.Repeat(refused)
		require.Equal(t, want, op.F)
		g.Repeated(history.Event{F: op.F, Key: op.Key, Type: history.Fail})
	}
}
