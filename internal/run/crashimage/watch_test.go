package crashimage

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster/crashpoint"
	"coup/cluster/disktrace"
)

func TestWhichTrialsGetAWatch(t *testing.T) {
	e, c := &explorer{Watch: time.Hour, CPUs: 1, begun: time.Now().Add(-5 * time.Hour)}, new(class)
	watched := func(l *lane, mode crashpoint.Mode) bool {
		next := &trial{state: &state{class: c, crash: disktrace.Crash{Mode: mode}}, complete: l.whole}
		e.assignWatch(l, next)
		return next.watch > 0
	}
	whole := &lane{whole: true}
	require.False(t, watched(new(lane), crashpoint.After), "a node without its peers")
	for range spareWatchesPerCPU {
		require.True(t, watched(whole, crashpoint.After))
	}
	require.False(t, watched(whole, crashpoint.After))
	require.False(t, watched(whole, crashpoint.Torn))
	e.single = true
	require.True(t, watched(whole, crashpoint.Torn), "the first in its mode")
	e.serial = true
	require.True(t, watched(whole, crashpoint.Names))
	require.False(t, watched(whole, crashpoint.Before), "the watches have had their part of the time")
}

func TestAWatchDoesNotHoldUpOtherTrialsOnABusyMachine(t *testing.T) {
	c := &crew{room: headroom{0, true, true}, trials: minTrials, nodes: 3 * minTrials}
	require.False(t, c.admits(2))
	c.watching.Add(1)
	require.True(t, c.admits(2))
}
