package schedule

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/history"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/workload"
)

// Catches a kill that could cure a node before the probe has passed, and a follow-up that misses a recovery.
func TestEpisodesAndTheFollowUpsOfRoundsWaitForTheProbe(t *testing.T) {
	for _, round := range []*nemesis.Combination{nil, {}} {
		healthy := false
		p := pacer{run: Run{Healthy: func(time.Duration, Recovery) bool { return healthy }},
			progress: clientProgress{ok: minOK, writes: minWrites, observed: true, caughtUp: true}}
		p.previous.Combination = round
		require.False(t, p.recovered(time.Hour))
		require.Equal(t, round == nil, p.serving(time.Hour, nil))
		healthy = true
		require.Equal(t, round == nil, p.recovered(time.Hour), "clients have yet to read")
		require.True(t, p.recovered(time.Hour+scriptReadTime))
	}
}

func TestAReplayWaitsForTheProbeAfterARound(t *testing.T) {
	for follows := range 2 {
		run := Run{Notify: func(workload.NoticeKind) {}, Healthy: func(time.Duration, Recovery) bool { return false }}
		r := newReproduction(Spec{Recorded: []nemesis.Planned{{ID: 2, Follows: follows, Fault: "kill-all"}}}, run)
		r.previous = nemesis.Event{ID: 1, Combination: new(nemesis.Combination)}
		r.lastOK = time.Hour
		r.progress.observed = true
		require.Greater(t, r.nextEntry(time.Hour), time.Hour)
		require.Greater(t, r.replay.nextEntry(time.Hour), time.Hour)
	}
}

func TestMaintenanceThatFailedLastInARoundIsRepeated(t *testing.T) {
	alone, found := catalogue.Find("compact+load")
	require.True(t, found)
	for last, repeats := range map[history.Type]int{history.OK: 0, history.Info: 1} {
		a := newAdaptive(Spec{Faults: []nemesis.Fault{alone}}, Run{})
		action := nemesis.ScriptAction{Operation: "compact"}
		action.Install.Maintenance = []nemesis.MaintenanceCall{{Outcome: history.Fail}, {Outcome: last}}
		a.Healed(a.lane, nemesis.Event{}, nemesis.Event{
			Combination: &nemesis.Combination{Actions: []nemesis.ScriptAction{action}}})
		require.Len(t, a.moves, repeats)
	}
}
