package bus

import (
	"math"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/raftnode/raft"
)

// arrivals records the rounds of requests in the order in which a handler receives them.
type arrivals struct {
	mu     sync.Mutex // delayed messages arrive on their own goroutines
	rounds []uint64
	after  []time.Duration // delay since each was sent
}

// sendAll sends n requests a millisecond apart and waits for all deliveries.
func (a *arrivals) sendAll(u *Unreliable, n int) {
	begun := time.Now()
	h := u.Handler(func(m raft.Message) {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.rounds = append(a.rounds, m.ReadRound)
		a.after = append(a.after, time.Since(begun)-time.Duration(m.ReadRound)*time.Millisecond)
	})
	for i := range n {
		h(raft.Message{Type: raft.MsgHeartbeat, ReadRound: uint64(i)})
		time.Sleep(time.Millisecond)
	}
	time.Sleep(maxMessageDelay)
	synctest.Wait()
}

// Catches faults that have no effect, affect the wrong share of messages, or persist after they are cleared, and
// counters that do not match what happened.
func TestWhatBecomesOfMessages(t *testing.T) {
	const n = 4000
	for _, c := range []struct {
		name   string
		faults Faults
		arrive float64 // fraction of n
	}{
		{"nothing", Faults{}, 1},
		{"lost", Faults{Lost: 0.25, Seed: 1}, 0.75},
		{"all lost", Faults{Lost: 1, Seed: 1}, 0},
		{"late", Faults{Late: 0.25, Longest: time.Second, Seed: 1}, 1},
		{"twice", Faults{Twice: 0.25, Longest: time.Second, Seed: 1}, 1.25},
		{"all of it", Faults{Lost: 0.2, Late: 0.5, Twice: 0.3, Longest: maxMessageDelay, Seed: 1}, 1.1},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var u Unreliable
				require.NoError(t, u.Break(c.faults))
				var a arrivals
				a.sendAll(&u, n)
				require.InDelta(t, c.arrive, float64(len(a.rounds))/n, 0.03)
				faults, counts := u.Report()
				require.Equal(t, c.faults, faults)
				require.Equal(t, n-int(counts.Lost)+int(counts.Twice), len(a.rounds))
				require.Zero(t, counts.Waiting)
				late := 0
				for _, d := range a.after {
					require.LessOrEqual(t, d, c.faults.Longest)
					if d > 0 {
						late++
					}
				}
				require.Equal(t, int(counts.Late+counts.Twice), late)
				require.Equal(t, c.faults.Longest > 0, !slices.IsSorted(a.rounds), "later ones overtake what is held")
				if c.faults.Longest > 0 {
					middle := slices.Sorted(slices.Values(a.after))[len(a.after)-late/2]
					require.InDelta(t, math.Log(float64(c.faults.Longest/time.Millisecond))/2,
						math.Log(float64(middle)/float64(time.Millisecond)), 0.5)
				}

				require.NoError(t, u.Break(Faults{}))
				var whole arrivals
				whole.sendAll(&u, 100)
				require.Len(t, whole.rounds, 100)
				require.True(t, slices.IsSorted(whole.rounds))
			})
		})
	}
}

// Catches faults that are not reproducible from a seed, and different seeds that affect the same messages.
func TestTheSeedSaysWhichMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		by := func(seed uint64) []uint64 {
			var u Unreliable
			require.NoError(t, u.Break(Faults{Lost: 0.3, Late: 0.3, Twice: 0.3, Longest: time.Second, Seed: seed}))
			var a arrivals
			a.sendAll(&u, 100)
			return a.rounds
		}
		require.Equal(t, by(1), by(1))
		require.NotEqual(t, by(1), by(2))
	})
}

// Catches invalid faults that are accepted as if they were no faults.
func TestFaultsThatMakeNoSense(t *testing.T) {
	for _, f := range []Faults{
		{Lost: -0.1}, {Lost: 1.1}, {Lost: math.NaN()}, {Late: 0.1}, {Twice: 0.1}, {Longest: -1},
		{Late: 0.1, Longest: maxMessageDelay + 1},
	} {
		var u Unreliable
		require.Error(t, u.Break(f), "%+v", f)
	}
}

// Catches a lost response for which the caller never gets a timeout.
func TestALostAnswerIsATimeout(t *testing.T) {
	w := newGRPCWorld()
	w.faults = Faults{Lost: 1}
	b := joinEcho(t, w, "b")
	w.faults = Faults{}
	a := w.join(t, "a", ignore)
	var h heard
	a.Send("a", "b", heartbeat, h.onResponse)
	w.eventually(t, func() bool { return h.calls() == 1 })
	require.ErrorIs(t, h.err(), ErrTimeout)
	require.NoError(t, b.Close())
}

// answersOnCall is a bus that stores each request's callback.
type answersOnCall []func(raft.Message, error)

func (b *answersOnCall) Send(_, _ raft.NodeID, _ raft.Message, onResponse func(raft.Message, error)) MessageID {
	*b = append(*b, onResponse)
	return MessageID(len(*b))
}
func (b *answersOnCall) Respond(_, _ raft.NodeID, _ raft.Message) {}
func (b *answersOnCall) Cancel(MessageID)                         {}

// Catches a delayed response that is delivered twice, or after the request was canceled.
func TestALateAnswerCanBeCancelled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var u Unreliable
		require.NoError(t, u.Break(Faults{Late: 1, Longest: time.Second}))
		var b answersOnCall
		a := u.Bus(&b)
		var told, cancelled heard
		a.Send("a", "b", heartbeat, told.onResponse)
		id := a.Send("a", "b", heartbeat, cancelled.onResponse)
		for _, answer := range b {
			answer(raft.Message{Type: raft.MsgHeartbeatReply, Term: 1}, nil)
		}
		_, counts := u.Report()
		require.Equal(t, Counts{Late: 2, Waiting: 2}, counts)
		require.Zero(t, told.calls())
		a.Cancel(id)
		time.Sleep(time.Second)
		synctest.Wait()
		require.Equal(t, 1, told.calls())
		require.NoError(t, told.err())
		require.Zero(t, cancelled.calls())
		_, counts = u.Report()
		require.Zero(t, counts.Waiting)
	})
}
