package inject

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
)

// Catches a crash that is mistaken for the exit that a fault was meant to cause, and an exit that is still excused
// after the fault has ended.
func TestOnlyTheExitThatWasCausedIsExpected(t *testing.T) {
	c := New(true, func() []cluster.Node { return nil })
	death := func(node, last string) cluster.Death {
		return cluster.Death{Node: node, Log: []string{"node takes part", last}}
	}
	failed := "store: saving: faultfs: injected: fsync of 000002.log: input/output error"
	require.False(t, c.ExpectedExit(death("n1", failed)), "nothing is in force")
	c.ExpectExit("n1", "injected: fsync")
	require.True(t, c.ExpectedExit(death("n1", failed)))
	require.False(t, c.ExpectedExit(death("n2", failed)), "another node's disk is whole")
	require.False(t, c.ExpectedExit(death("n1", "panic: runtime error: index out of range")))
	c.ExpectExit("n1", "")
	require.False(t, c.ExpectedExit(death("n1", failed)))
}

// Catches a controller that sends commands to nodes without failpoints, and would mistake their rejection for a failed
// fault.
func TestNodesWithoutFailpointsCannotBeBroken(t *testing.T) {
	c := New(false, func() []cluster.Node { t.Fatal("it was asked"); return nil })
	require.ErrorContains(t, c.Breakable(), Flag)
	_, err := c.BreakDisk(t.Context(), "n1", cluster.DiskFaults{SyncFails: true})
	require.ErrorContains(t, err, Flag)
}

// Catches an exit message that is missing, or that comes from another node or an earlier start.
func TestExitLine(t *testing.T) {
	c := New(true, func() []cluster.Node { return nil })
	c.ExpectExit("n1", "corruption in")
	require.Empty(t, c.ExitLine("n1"))
	require.True(t,
		c.ExpectedExit(cluster.Death{Node: "n1", Log: []string{"node starts", "corruption in the log",
			"raftnode: corruption in the log"}}))
	require.Equal(t, "raftnode: corruption in the log", c.ExitLine("n1"))
	require.Empty(t, c.ExitLine("n2"))
	c.ExpectExit("n1", "corruption in")
	require.Empty(t, c.ExitLine("n1"), "that was before")
	require.False(t, c.ExpectedExit(cluster.Death{Node: "n1", Log: []string{"panic: "}}))
	require.Empty(t, c.ExitLine("n1"))
}

// Catches an exit that is reported late, and gets the permit of the time of its report.
func TestAPermitAppliesToTheTimeOfTheExit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, begun := New(true, nil), time.Now()
		c.ExpectExit("n1", cluster.AnyExit)
		time.Sleep(time.Minute)
		c.ExpectExit("n1", "")
		for at, want := range map[time.Duration]string{-time.Second: "", time.Second: cluster.AnyExit, time.Hour: ""} {
			require.Equal(t, want, c.Permit(cluster.Death{Node: "n1", At: begun.Add(at)}))
		}
	})
}
