package raft

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches an exhaustive search that confuses two states: a pending read that outlives a node's leadership still matters
// when it leads again.
func TestAFollowersLeftoversArePartOfItsState(t *testing.T) {
	r := &Raft{role: Follower}
	before := r.AppendState(nil, nil)
	r.reads = []read{{id: 1}}
	require.NotEqual(t, before, r.AppendState(nil, nil))
}

// Catches two copies of a core that share their slice of outgoing messages, so that one overwrites the other's.
func TestCopiesSpeakForThemselves(t *testing.T) {
	r := &Raft{}
	r.reply(Message{}, Message{Index: 1})
	r.messages = r.messages[1:] // as if Ready had returned it
	c := r.Copy(nil)
	r.reply(Message{}, Message{Index: 2})
	c.reply(Message{}, Message{Index: 3})
	require.Equal(t, uint64(2), r.messages[0].Index)
	require.Equal(t, uint64(3), c.messages[0].Index)
}
