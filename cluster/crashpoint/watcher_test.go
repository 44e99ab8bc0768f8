package crashpoint

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// A testNode makes calls as a disk would.
type testNode struct {
	Watcher
	t        *testing.T
	log      *os.File
	power    context.Context
	powerOff context.CancelFunc
	torn     bool
}

func withNode(t *testing.T, plan Plan, test func(*testing.T, *testNode)) {
	log, err := os.Create(filepath.Join(t.TempDir(), "node.log"))
	require.NoError(t, err)
	defer log.Close()
	synctest.Test(t, func(t *testing.T) {
		n := &testNode{t: t, log: log}
		n.power, n.powerOff = context.WithCancel(t.Context())
		n.Starting(log.Name())
		defer n.Close()
		n.Do(t.Context(), Request{Arm: &plan})
		test(t, n)
	})
}

// start begins a call and returns once it has finished or is blocked.
func (n *testNode) start(op Op, path string) chan Decision {
	done := make(chan Decision, 1)
	go func() { done <- n.Call(n.power, Call{Op: op, Path: path}, func() { n.torn = true }) }()
	synctest.Wait()
	return done
}

func (n *testNode) proceeds(op Op, path string) {
	n.t.Helper()
	done := n.start(op, path)
	require.Len(n.t, done, 1, "%s %s is blocked", op, path)
	require.Equal(n.t, Proceed, <-done)
}

func (n *testNode) print(line string) {
	_, err := n.log.WriteString(line + "\n")
	require.NoError(n.t, err)
}

func (n *testNode) await(d time.Duration) *Hit { return n.Do(n.t.Context(), Request{Wait: d}).Hit }

func TestNoCallFollowsTheArmedOne(t *testing.T) {
	withNode(t, Plan{Points: map[string]Mode{"unlink a": After}}, func(t *testing.T, n *testNode) {
		n.proceeds(Unlink, "b")
		require.Nil(t, n.await(time.Second))
		n.proceeds(Unlink, "a")
		next := n.start(Unlink, "c")
		require.Equal(t, &Hit{Point: "unlink a", Mode: After, Seen: "unlink a"}, n.await(0))
		report := n.Do(t.Context(), Request{Arm: &Plan{}})
		require.Equal(t, map[string]int{"unlink a": 1, "unlink b": 1}, report.Seen)
		synctest.Wait()
		require.Empty(t, next, "disarming must not revive a node that has lost power")
		n.powerOff()
		require.Equal(t, PowerOff, <-next)
		require.Equal(t, &Loss{Mode: After}, n.TakeLoss())
		require.Nil(t, n.TakeLoss())
		n.Starting("")
		n.proceeds(Unlink, "a")
	})
}

func TestAnIdleNodeIsStoppedToo(t *testing.T) {
	withNode(t, Plan{Points: map[string]Mode{"unlink a": Later}}, func(t *testing.T, n *testNode) {
		n.Kill = n.powerOff
		n.proceeds(Unlink, "a")
		n.proceeds(Unlink, "b")
		require.NotNil(t, n.await(time.Second))
		<-n.power.Done()
	})
}

func TestAnUndoneCallIsNeverMadeDurable(t *testing.T) {
	withNode(t, Plan{Points: map[string]Mode{"unlink a": Undone}}, func(t *testing.T, n *testNode) {
		n.proceeds(Unlink, "a")
		directory, log := n.start(SyncDir, "."), make(chan Decision, 1)
		go func() { log <- n.Call(n.power, Call{Op: Fsync, Path: "log", SavesNames: true}, nil) }()
		require.Nil(t, n.await(undoneDelay/2))
		n.proceeds(Fsync, "db")
		require.Equal(t, Undone, n.await(undoneDelay).Mode)
		time.Sleep(undoneDelay)
		n.powerOff()
		require.Equal(t, PowerOff, <-directory)
		require.Equal(t, PowerOff, <-log)
	})
}

func TestModesThatBlockTheArmedCall(t *testing.T) {
	for mode, want := range map[Mode]Decision{Before: PowerOff, Torn: PowerOff, Fail: Refuse, Hold: Proceed} {
		withNode(t, Plan{Pattern: "fsync wal/*", PatternMode: mode}, func(t *testing.T, n *testNode) {
			n.proceeds(Write, "wal/1")
			call := n.start(Fsync, "wal/1")
			require.Empty(t, call, mode)
			require.Equal(t, "fsync wal/1", n.await(0).Seen)
			require.Equal(t, mode == Torn, n.torn)
			if n.Do(t.Context(), Request{Arm: &Plan{}}); mode.Kills() {
				n.powerOff()
			}
			require.Equal(t, want, <-call, mode)
		})
	}
}

func TestALogLineStopsTheNextCall(t *testing.T) {
	withNode(t, Plan{Points: map[string]Mode{"log saved snapshot": After}}, func(t *testing.T, n *testNode) {
		n.proceeds(Mkdir, "a")
		n.print("starting")
		n.print("started") // it sees the same disk as the line before it
		n.print("saved snapshot 2")
		require.Empty(t, n.start(Mkdir, "c"))
		require.Equal(t, "saved snapshot 2", n.await(0).Seen)
		require.Equal(t, map[string]int{"mkdir a": 1, "log starting": 1}, n.Do(t.Context(), Request{Arm: &Plan{}}).Seen)
	})
}

func TestACallDoesNotOvertakeALineThatIsStillInAPipe(t *testing.T) {
	withNode(t, Plan{Pattern: "log saved snapshot", PatternMode: After}, func(t *testing.T, n *testNode) {
		n.FlushLogWith(sync.OnceFunc(func() { n.print("saved snapshot") }))
		require.Empty(t, n.start(Mkdir, "a"))
		require.NotNil(t, n.await(0))
	})
}

func TestAPatternMatchesAnyLogLine(t *testing.T) {
	withNode(t, Plan{Pattern: "log Old Backend", PatternMode: After}, func(t *testing.T, n *testNode) {
		n.print("starting")
		require.Nil(t, n.await(time.Second))
		n.print("one two three four five six seven eight, closed old backend file")
		require.NotNil(t, n.await(time.Second))
	})
}

func TestOnlyUnknownCallsAreNew(t *testing.T) {
	withNode(t, Plan{New: true, Known: []string{"mkdir b", "mkdir a"}}, func(t *testing.T, n *testNode) {
		n.proceeds(Mkdir, "a")
		n.print("an unknown line")
		n.proceeds(Mkdir, "b")
		require.Nil(t, n.await(time.Second))
		n.proceeds(Mkdir, "c")
		require.Equal(t, "mkdir c", n.await(time.Second).Point)
	})
}

func TestANewLineIsArmedOnlyIfItFollowsACall(t *testing.T) {
	withNode(t, Plan{New: true, NewLines: true, Known: []string{"mkdir a", "log known"}}, func(t *testing.T, n *testNode) {
		n.proceeds(Mkdir, "a")
		n.print("known")
		n.print("the same disk")
		n.proceeds(Mkdir, "a")
		require.Nil(t, n.await(time.Second))
		n.print("unknown")
		require.Equal(t, "log unknown", n.await(time.Second).Point)
	})
}

func TestAnAbandonedNodeContinues(t *testing.T) {
	withNode(t, Plan{Pattern: "mkdir *", PatternMode: Before}, func(t *testing.T, n *testNode) {
		call := n.start(Mkdir, "a")
		require.Empty(t, call)
		n.Abandon()
		require.Equal(t, Proceed, <-call)
		n.proceeds(Mkdir, "b")
	})
}

func TestAStallBlocksOnlyOneCallUntilItIsReleased(t *testing.T) {
	withNode(t, Plan{Pattern: "fsync log", PatternMode: Stall}, func(t *testing.T, n *testNode) {
		stalled := n.start(Fsync, "log")
		require.Equal(t, Stall, n.await(0).Mode)
		n.proceeds(Fsync, "log")
		n.Do(t.Context(), Request{Arm: &Plan{}})
		n.proceeds(Write, "other")
		require.Empty(t, stalled, "disarming must not end the fault")
		require.True(t, n.Do(t.Context(), Request{Release: true}).Released)
		require.Equal(t, Proceed, <-stalled)
		require.False(t, n.Do(t.Context(), Request{Release: true}).Released)
	})
}
