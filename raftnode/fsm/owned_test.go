package fsm

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func hold(m *machine, session uint64, keys ...string) Code {
	var tx Transaction
	for _, key := range keys {
		tx.Then = append(tx.Then, Action{Do: Put, Key: key, Value: "mine", Session: session})
	}
	return transact(m, tx).Code
}

// Catches keys that outlive their session, keys that are deleted although another client has taken them over, and
// ownership that a snapshot or a table loses.
func TestKeysLiveWithTheirSession(t *testing.T) {
	shelf := &shelf{}
	for name, pass := range map[string]func(*KV) *KV{
		"as it is":           func(s *KV) *KV { return s },
		"through a snapshot": func(s *KV) *KV { return restored(t, s) },
		"through a table":    func(s *KV) *KV { return restoredInto(t, shelf, s) },
		"found in its table": func(s *KV) *KV {
			restoredInto(t, shelf, s)
			return opened(t, shelf)
		},
	} {
		for _, end := range []Command{{Op: CloseSession, Session: 1}, {Op: Clock, Now: 11}} {
			t.Run(fmt.Sprint(name, end.Op), func(t *testing.T) {
				m := newMachine(t)
				m.apply(Command{Op: OpenSession, TTL: 10})
				m.apply(Command{Op: OpenSession, TTL: 100})
				require.Equal(t, OK, hold(m, 1, "a", "b", "c", "d"))
				require.Equal(t, OK, hold(m, 2, "b"))
				m.apply(Command{Op: Write, Key: "c", Value: "taken over"})
				m.apply(Command{Op: Delete, Key: "d"})
				m.state = pass(m.state)
				before := m.state.Applied()
				m.apply(end)
				require.NoError(t, m.state.Commit())
				require.Equal(t, []Cell{{"b", "mine", 4}, {"c", "taken over", 5}}, listed(t, m.state, Span{}, 10))
				events, kept := m.state.Since(Span{}, before, 1000)
				require.True(t, kept)
				require.Equal(t, []Event{{Cell{Key: "a", Revision: before + 1}, true}}, events.Events)
				require.Equal(t, m.state.Sessions(), 1)
			})
		}
	}
}

func TestKeysOfASessionAreBounded(t *testing.T) {
	m := newMachine(t)
	m.apply(Command{Op: OpenSession, TTL: 10})
	for i := range maxOwned {
		require.Equal(t, OK, hold(m, 1, fmt.Sprint("k", i)))
	}
	require.Equal(t, OK, hold(m, 1, "k0"), "it has that one")
	require.Equal(t, Full, hold(m, 1, "more"))
	m.apply(Command{Op: Delete, Key: "k1"})
	require.Equal(t, OK, hold(m, 1, "more"))
	require.Equal(t, Full, hold(m, 1, "k1"))
	require.Equal(t, NoSession, hold(m, 99, "x"))
	m.apply(Command{Op: CloseSession, Session: 1})
	require.Empty(t, listed(t, m.state, Span{}, 100))
	require.Zero(t, m.state.sessions.bytes)
}

// Catches a session that gets more keys than a node accepts at startup, because it creates deleted keys again along
// with new ones.
func TestASessionsKeysComeBack(t *testing.T) {
	m := newMachine(t)
	m.apply(Command{Op: OpenSession, TTL: 10})
	var names []string
	for i := range maxOwned {
		names = append(names, fmt.Sprint("k", i))
		require.Equal(t, OK, hold(m, 1, names[i]))
	}
	for _, name := range names {
		m.apply(Command{Op: Delete, Key: name})
	}
	for i := range maxOwned {
		names = append(names, fmt.Sprint("l", i))
	}
	require.Equal(t, OK, hold(m, 1, names...))
	require.Equal(t, Full, hold(m, 1, "more"))
	shelf := &shelf{}
	restoredInto(t, shelf, restored(t, m.state))
	require.Len(t, listed(t, opened(t, shelf), Span{}, 1000), 2*maxOwned)
}

func TestTouchKeepsASessionOpen(t *testing.T) {
	m := newMachine(t)
	m.apply(Command{Op: OpenSession, TTL: 10})
	for now := uint64(8); now < 40; now += 8 {
		m.apply(Command{Op: Clock, Now: now})
		require.Equal(t, OK, m.apply(Command{Op: Touch, Session: 1}).Code)
	}
	m.apply(Command{Op: Clock, Now: 100})
	require.Equal(t, SessionExpired, m.apply(Command{Op: Touch, Session: 1}).Code)
}
