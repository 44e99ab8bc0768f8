package replica

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/raftnode/actionlog"
	"coup/raftnode/fsm"
	"coup/raftnode/raft"
	"coup/raftnode/store"
)

// Catches an action that is logged too early: a vote or an entry that is not durable yet, a response before the write
// that it relies on, or the effect of a message before the message.
func TestActionsAreToldInTheOrderInWhichTheyAreTrue(t *testing.T) {
	var told []actionlog.Action
	voters := []raft.NodeID{"n1", "n2", "n3"}
	r, err := New(Config{ID: "n1", Voters: voters, Store: store.NewMemory(), Bus: newMemoryBus(), Seed: 1,
		Actions: func(a actionlog.Action) { told = append(told, a) }})
	require.NoError(t, err)
	next := func(m raft.Message) (kinds []actionlog.Kind) {
		told = nil
		r.Receive(m)
		require.NoError(t, r.Process())
		for _, a := range told {
			require.Equal(t, raft.NodeID("n1"), a.Node)
			kinds = append(kinds, a.Kind)
		}
		return kinds
	}
	require.Equal(t, actionlog.Start, told[0].Kind)
	require.Equal(t, voters, []raft.NodeID(told[0].Configuration.Voters))
	const receive, term, save, vote, send, role = actionlog.Receive, actionlog.Term, actionlog.Save, actionlog.Vote,
		actionlog.Send, actionlog.Role
	require.Equal(t, []actionlog.Kind{receive, term, save, vote, send},
		next(raft.Message{Type: raft.MsgVote, From: "n2", To: "n1", Term: 1, ID: 1}))
	entry := func(term uint64) raft.Entry {
		e := raft.Entry{Index: 1, Term: term, Type: raft.EntryNoOp}
		e.Checksum = raft.NextChecksum(0, e)
		return e
	}
	require.Equal(t, []actionlog.Kind{receive, role, actionlog.Append, send},
		next(raft.Message{Type: raft.MsgAppend, From: "n2", To: "n1", Term: 1, ID: 2, Entries: []raft.Entry{entry(1)}}))
	require.Equal(t, []actionlog.Kind{receive, term, role, save, actionlog.Truncate, actionlog.Append, actionlog.Commit,
		send, actionlog.Apply},
		next(raft.Message{Type: raft.MsgAppend, From: "n3", To: "n1", Term: 2, ID: 3, Entries: []raft.Entry{entry(2)},
			Commit: 1}))
}

// A node that joined with an empty disk has no vote for a while. Checkers must learn that from its first action.
func TestStartTellsOfWantOfMemory(t *testing.T) {
	s := store.NewMemory()
	require.NoError(t, s.Bootstrap(raft.Base{}))
	require.NoError(t, s.Save(&raft.HardState{Term: 3, Joined: 7}, nil))
	var told []actionlog.Action
	_, err := New(Config{ID: "n1", Store: s, Bus: newMemoryBus(),
		Actions: func(a actionlog.Action) { told = append(told, a) }})
	require.NoError(t, err)
	require.Equal(t, actionlog.Action{Kind: actionlog.Save, Node: "n1", Term: 3, Index: 7}, told[1])
}

// Catches an operation that the action log describes as another one.
func TestEachOperationHasItsOwnDescription(t *testing.T) {
	for op, want := range map[fsm.Op]string{
		fsm.Write: "write k", fsm.CAS: "cas k", fsm.Delete: "delete k",
		fsm.Enlist: "enlist in k", fsm.Delist: "delist from k",
		fsm.OpenSession: "open a session", fsm.CloseSession: "close session 7",
		fsm.Touch: "touch session 7", fsm.TouchAll: "touch sessions",
		fsm.Transact: "transaction", fsm.Raise: "raise the feature level to 3", fsm.Clock: "advance the log time",
		200: "operation 200",
	} {
		require.Equal(t, want, describe(fsm.Command{Op: op, Key: "k", Value: "secret", Session: 7, Level: 3}))
	}
}
