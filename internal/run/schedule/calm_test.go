package schedule

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/nemesis"
	"coup/nemesis/strategy"
	"coup/workload"
)

func TestTheCalmLastsUntilTheClusterIsAsHealthyAsBefore(t *testing.T) {
	both := map[string]bool{"n1": true, "n2": true}
	healthy := progress{ok: minOK, writes: minWrites, caughtUp: true, served: both}
	lagging, refusing, readOnly := healthy, healthy, healthy
	lagging.caughtUp, refusing.served, readOnly.writes = false, map[string]bool{"n1": true}, 0
	for _, damaged := range []progress{lagging, refusing, readOnly} {
		p := pacer{calm: newCalm(healthy, both), servers: both, progress: damaged}
		require.False(t, p.recovered(time.Hour))
		require.False(t, p.serving(time.Hour, nil), "a follow-up waits too")
		p.progress = healthy
		require.False(t, p.recovered(time.Hour), "clients have yet to read")
		require.True(t, p.recovered(time.Hour+calmReadTime))

		p = pacer{calm: newCalm(damaged, both), servers: both, progress: damaged}
		p.recovered(time.Minute)
		require.True(t, p.recovered(time.Hour), "the round has changed nothing")
	}
}

// Catches a long run that passes although it had no faults after its first round.
func TestACalmThatNeverEndsIsAGap(t *testing.T) {
	for since, gaps := range map[time.Duration]int{time.Minute: 1, time.Hour - time.Second: 0} {
		a := adaptive{pacer: pacer{spec: Spec{Duration: time.Hour}, run: Run{SettleTimeout: 15 * time.Second},
			plans: map[string]checker.Plan{"combination": {}}, injected: map[string]int{"combination": 1},
			calm: calm{active: true}, progress: progress{since: since}}}
		require.Len(t, a.Summary().Gaps, gaps)
	}
}

func TestAReplayEndsIfTheClusterDoesNotRecoverFromARound(t *testing.T) {
	for follows := range 2 {
		r := newReproduction(Spec{Recorded: []nemesis.Planned{{ID: 2, Follows: follows, Fault: "kill-all",
			State: &nemesis.State{Served: true}}}}, Run{Notify: func(workload.NoticeKind) {}})
		r.previous.ID, r.lastOK, r.calm = 1, time.Hour, calm{active: true, caughtUp: true}
		require.Greater(t, r.nextEntry(time.Hour), time.Hour)
		require.Greater(t, r.replay.nextEntry(time.Hour), time.Hour)
		require.True(t, r.Over(time.Hour, true))
		require.True(t, r.replay.Over(time.Hour, true))
		require.NotEmpty(t, r.Summary().Gaps)
	}
}

func TestADismissalAfterARoundIsNoGap(t *testing.T) {
	a := adaptive{pacer: pacer{spec: Spec{Duration: time.Minute}, lane: new(Lane),
		run:   Run{SettleTimeout: 15 * time.Second, Team: Team{Dismissed: func() bool { return true }}},
		plans: map[string]checker.Plan{"combination": {}}, injected: map[string]int{"combination": 1},
		calm: calm{active: true}, progress: progress{since: 10 * time.Second}}}
	require.True(t, a.Over(10*time.Second, false))
	require.Empty(t, a.Summary().Gaps)
}

func TestTheFirstCalmWaitsForTheServersOfTheWarmUp(t *testing.T) {
	p := newPacer(Spec{}, Run{})
	p.progress.writes, p.progress.served = 1, map[string]bool{"n1": true, "n2": true}
	p.Begin(Baseline{})
	p.enqueue(nemesis.Planned{ID: 1}, strategy.Hold{})
	p.Injected(p.lane, nemesis.Event{ID: 1, Outcome: nemesis.Outcome{Result: nemesis.ResultInstalled,
		Combination: new(nemesis.Combination)}}, 0)
	require.ElementsMatch(t, []string{"n1", "n2"}, p.calm.servers)
}
