package bisect

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/nemesis"
	"coup/nemesis/player"
)

// Catches a regression test that seldom fails, because one lucky run has removed a step that makes the failure likely.
func TestAStepThatMakesTheFailureLikelyIsKept(t *testing.T) {
	const text = "load burst; isolate leader; wait 2s; crash follower"
	s := scriptSearch([]nemesis.Planned{{ID: 1, Fault: player.ScriptFault, Script: text}})
	s.Tries = 3
	var lucky atomic.Bool
	s.Run = func(_ context.Context, c Candidate, _ time.Duration) (Outcome, error) {
		has := func(step string) bool { return len(c.Faults) > 0 && strings.Contains(c.Faults[0].Script, step) }
		failed := has("isolate") && (has("wait") || lucky.CompareAndSwap(false, true))
		return Outcome{Failed: failed, After: time.Second, Rounds: 1}, nil
	}
	found := find(t, s)
	require.True(t, lucky.Load())
	require.Contains(t, scriptIn(t, found), "wait 2s")
	require.Equal(t, [2]int{3, 3}, [2]int{found.Failed, found.Tries})
}
