package replica

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/raftnode/fsm"
)

// ended proposes a command and returns the leader's response, which must come within two ticks.
func (g *group) ended(leader *Replica, c fsm.Command) answer {
	var a answer
	leader.Propose(c, func(r Result, err error) { a = answer{r, err, a.calls + 1} })
	g.tick(2)
	require.Equal(g.t, 1, a.calls, "%+v", c)
	return a
}

// Catches a node that fills its disk to the last byte, and one that rejects the commands that would free space.
func TestALowDiskTakesWhatMakesNothingLarger(t *testing.T) {
	g := newGroup(t, 3)
	leader := g.leader()
	write := fsm.Command{Op: fsm.Write, Key: "k", Value: "v"}
	require.NoError(t, g.ended(leader, write).err)
	low := true
	leader.diskLow = func() bool { return low }
	put := fsm.Transaction{Then: []fsm.Action{{Do: fsm.Put, Key: "k"}}}.Encode()
	for _, c := range []fsm.Command{
		write, {Op: fsm.CAS, Key: "k"}, {Op: fsm.Enlist, Session: 1, Sequence: 1}, {Op: fsm.Transact, Value: put},
	} {
		require.ErrorIs(t, g.ended(leader, c).err, ErrDiskFull)
	}
	require.NoError(t, g.ended(leader, fsm.Command{Op: fsm.OpenSession}).err)
	require.NoError(t, g.ended(leader, fsm.Command{Op: fsm.Delete, Key: "k"}).err)
	remove := fsm.Transaction{Then: []fsm.Action{{Do: fsm.RemoveSpan}}}.Encode()
	require.NoError(t, g.ended(leader, fsm.Command{Op: fsm.Transact, Value: remove}).err)
	low = false
	require.NoError(t, g.ended(leader, write).err)
}

// Catches an entry that a member with an older version cannot apply.
func TestNewCommandsWaitForTheirLevel(t *testing.T) {
	g := newGroup(t, 3)
	for _, r := range g.nodes {
		r.state.BeginAt(fsm.FirstLevel)
	}
	leader := g.leader()
	touch := fsm.Command{Op: fsm.Touch, Session: 1}
	require.ErrorIs(t, g.ended(leader, touch).err, ErrLevel)
	require.NoError(t, g.ended(leader, fsm.Command{Op: fsm.Raise, Level: fsm.LatestLevel}).err)
	require.Equal(t, fsm.SessionExpired, g.ended(leader, touch).Code)
	leader.maxSessions = 1
	require.Equal(t, fsm.OK, g.ended(leader, fsm.Command{Op: fsm.OpenSession}).Code)
	require.Equal(t, fsm.Overloaded, g.ended(leader, fsm.Command{Op: fsm.OpenSession}).Code)
}
