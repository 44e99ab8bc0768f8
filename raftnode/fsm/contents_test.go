package fsm

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches a state whose contents differ between memory and a table, or that omits the sessions' cached responses.
func TestContentsOfAState(t *testing.T) {
	for name, state := range map[string]*KV{"in memory": newMachine(t).state, "in a table": opened(t, &shelf{})} {
		t.Run(name, func(t *testing.T) {
			m := &machine{t, state}
			m.apply(Command{Op: Write, Key: "b", Value: "1"})
			m.apply(Command{Op: Clock, Now: 30})
			m.apply(Command{Op: OpenSession, TTL: 100})
			m.apply(Command{Op: Write, Key: "a", Value: "2", Session: 3, Sequence: 2, Acked: 1})
			m.apply(Command{Op: CAS, Key: "a", Expect: "3", Value: "4", Session: 3, Sequence: 3, Acked: 1})
			m.apply(Command{Op: Enlist, Key: "list", Value: "5", Session: 3, Sequence: 4, Acked: 1})
			require.NoError(t, state.Commit())

			var cells []Cell
			var sessions []Session
			s := snapshot(t, state)
			require.NoError(t, s.Read(
				func(c Cell) error { cells = append(cells, c); return nil },
				func(c Session) error { sessions = append(sessions, c); return nil }))
			require.Equal(t, []Cell{{"a", "2", 4}, {"b", "1", 1}}, cells)
			require.Equal(t, []Session{{ID: 3, TTL: 100, LastUsed: 30, Forgotten: 1, Answers: []Answer{
				{2, OK, "", 4}, {3, Mismatch, "2", 4}, {4, OK, "", 6},
			}, Items: []Item{{"list", "5", 6}}}}, sessions)

			full := errors.New("full")
			require.ErrorIs(t, snapshot(t, state).Read(func(Cell) error { return full }, nil), full)
		})
	}
}
