package sim

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/raftnode/fsm"
	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
	"coup/raftnode/replica"
)

// Catches a model of a session's keys that accepts any response, or that rejects a correct one.
func TestASessionKnowsWhatItHas(t *testing.T) {
	b := newSessionState(1, 1)
	for _, c := range []struct {
		command fsm.Command
		answer  fsm.Result
		wrong   bool
	}{
		{fsm.Command{Op: fsm.CAS, Key: "k", Value: "1"}, fsm.Result{Code: fsm.NotFound}, false},
		{fsm.Command{Op: fsm.CAS, Key: "k", Value: "1"}, fsm.Result{Value: "1", Revision: 4}, true}, // absent is not empty
		{fsm.Command{Op: fsm.Write, Key: "k", Value: "2"}, fsm.Result{Value: "2", Revision: 5}, false},
		{fsm.Command{Op: fsm.CAS, Key: "k", Expect: "1", Value: "3"}, fsm.Result{Code: fsm.Mismatch, Value: "2", Revision: 5},
			false},
		{fsm.Command{Op: fsm.Delete, Key: "k"}, fsm.Result{Revision: 6}, false},
		{fsm.Command{Op: fsm.Delete, Key: "k"}, fsm.Result{Revision: 7}, true}, // it was deleted
		{fsm.Command{Op: fsm.Enlist, Key: "k", Value: "a"}, fsm.Result{Value: "a", Revision: 8}, false},
		{fsm.Command{Op: fsm.Enlist, Key: "k", Value: "b"}, fsm.Result{Value: "b", Revision: 9}, true}, // it keeps its token
		{fsm.Command{Op: fsm.Enlist, Key: "l"}, fsm.Result{Code: fsm.Full}, false},
		{fsm.Command{Op: fsm.Enlist, Key: "l"}, fsm.Result{Revision: 9}, true}, // it has one item already
		{fsm.Command{Op: fsm.Delist, Key: "k"}, fsm.Result{Value: "b", Revision: 8}, false},
		{fsm.Command{Op: fsm.Delist, Key: "k"}, fsm.Result{Code: fsm.NotFound}, false},
	} {
		instead := b.applyResponse(&c.command, &replica.Result{Result: c.answer})
		require.Equal(t, c.wrong, instead != "", "%+v: %s", c, instead)
	}
}

// Catches a key that outlives its session, a key that is deleted with a session that does not own it, and a partially
// applied transaction.
func TestAPairLivesWithItsSession(t *testing.T) {
	var p pair
	putting := func(sequence, removed uint64) bool {
		c := putPair(7, sequence, sequence)
		done := []fsm.Done{{Do: fsm.RemoveSpan, Removed: removed}, {Do: fsm.Put}, {Do: fsm.Put}}
		o := fsm.Outcome{Held: true, Actions: done}
		return p.applyResponse(&c, &replica.Result{Value: o.Encode()}) == ""
	}
	require.True(t, putting(1, 0))
	require.False(t, putting(2, 1))
	require.True(t, putting(3, 2))
	require.True(t, p.expire(false))
	require.False(t, putting(3, 2), "it lived with the session")
	require.True(t, putting(4, 2))
	require.False(t, p.expire(false))
	require.False(t, putting(1, 0), "it lived with none")
	p.expire(true)
	require.True(t, putting(1, 2), "nobody knows whether the session's last command was executed")
}

// Catches a session that exceeds its limit on keys, and one whose former keys still count toward the limit.
func TestAPairIsRefused(t *testing.T) {
	answers := func(most int, sequences ...uint64) (codes []fsm.Code) {
		state := fsm.NewKV()
		state.Remember(fsm.Memory{Keys: most})
		_, err := state.Apply(1, fsm.Command{Op: fsm.OpenSession, TTL: 1}.Encode())
		require.NoError(t, err)
		p := pair{most: most}
		for i, sequence := range sequences {
			c := putPair(1, sequence, sequence)
			r, err := state.Apply(uint64(i+2), c.Encode())
			require.NoError(t, err)
			codes = append(codes, r.Code)
			other := fsm.Result{Code: fsm.Full}
			if r.Code == fsm.Full {
				other = fsm.Result{Value: fsm.Outcome{Held: true, Actions: make([]fsm.Done, 3)}.Encode()}
			}
			wrong := p
			require.NotEmpty(t, wrong.applyResponse(&c, &replica.Result{Result: other}))
			require.Empty(t, p.applyResponse(&c, &replica.Result{Result: r}))
		}
		return codes
	}
	require.Equal(t, []fsm.Code{fsm.OK, fsm.Full, fsm.Full, fsm.OK, fsm.OK}, answers(3, 1, 2, 3, 4, 5))
	require.Equal(t, []fsm.Code{fsm.OK, fsm.OK, fsm.OK, fsm.OK}, answers(4, 1, 2, 3, 5))
}

func TestWhatWasOrderedIsWhatCame(t *testing.T) {
	is := raft.Configuration{Voters: []raft.NodeID{"a", "b"}, Learners: []raft.NodeID{"c", "d"},
		Promote: []raft.NodeID{"d"}, ReadOnly: []raft.NodeID{"e"}}
	for op, right := range map[confchange.Op]string{
		confchange.Promote: "ab", confchange.Demote: "cd", confchange.AddLearner: "c", confchange.Add: "d",
		confchange.AddReadOnly: "e", confchange.Remove: "f",
	} {
		for _, id := range "abcdef" {
			wrong := undone(confchange.Change{Op: op, Node: raft.NodeID(id)}, is)
			require.Equal(t, !strings.ContainsRune(right, id), wrong != "", "%s %c: %s", op, id, wrong)
		}
	}
}
