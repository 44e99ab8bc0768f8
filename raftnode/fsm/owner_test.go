package fsm

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches a session owner that is lost in a snapshot, is visible to clients as a list item, or uses up a sequence
// number of the session.
func TestSessionsHaveOwners(t *testing.T) {
	s := NewKV()
	do := func(c Command) Result {
		r, err := s.Apply(s.Applied()+1, c.Encode())
		require.NoError(t, err)
		return r
	}
	owned, free := do(Command{Op: OpenSession, TTL: 10}).Session, do(Command{Op: OpenSession, TTL: 10}).Session
	require.Equal(t, OK, do(Own(owned, "me")).Code)
	require.False(t, Own(owned, "me").Grows(), "a full disk keeps nobody from a session")
	require.Equal(t, OK, do(Command{Op: Enlist, Key: "l", Value: "v", Session: owned, Sequence: 1}).Code)
	require.False(t, do(Command{Op: Write, Key: "k", Value: "v", Session: owned, Sequence: 2, Acked: 1}).Repeated)

	shot, err := s.Snapshot()
	require.NoError(t, err)
	restore := NewRestore(nil)
	for done := false; !done; {
		var data []byte
		data, done, err = shot.Next(64)
		require.NoError(t, err)
		require.NoError(t, restore.Write(data))
	}
	back, err := restore.Finish()
	require.NoError(t, err)
	for _, s := range []*KV{s, back} {
		owner, open := s.Owner(owned)
		require.True(t, open)
		require.Equal(t, "me", owner)
		owner, open = s.Owner(free)
		require.True(t, open)
		require.Empty(t, owner)
		_, open = s.Owner(free + 1)
		require.False(t, open)
		holders, _ := s.Holders(0, 10)
		require.Len(t, holders, 2)
		require.Equal(t, "me", holders[0].Owner)
		require.Equal(t, []Item{{List: "l", Value: "v", Index: 4}}, holders[0].Items)
	}
	require.Equal(t, OK, do(Command{Op: CloseSession, Session: owned}).Code)
	require.Empty(t, s.sessions.lists.named, "nothing of it is left")
}
