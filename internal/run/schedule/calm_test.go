package schedule

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/history"
	"coup/nemesis"
	"coup/nemesis/strategy"
	"coup/workload"
)

func TestTheCalmLastsUntilTheClusterIsAsHealthyAsBefore(t *testing.T) {
	both := map[string]service{"n1": reads, "n2": reads}
	healthy := progress{ok: minOK, writes: minWrites, caughtUp: true, served: both}
	lagging, refusing, readOnly := healthy, healthy, healthy
	lagging.caughtUp, refusing.served, readOnly.writes = false, map[string]service{"n1": reads}, 0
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
	p.progress.writes, p.progress.served = 1, map[string]service{"n1": reads, "n2": reads}
	p.Begin(Baseline{})
	p.enqueue(nemesis.Planned{ID: 1}, strategy.Hold{})
	p.Injected(p.lane, nemesis.Event{ID: 1, Outcome: nemesis.Outcome{Result: nemesis.ResultInstalled,
		Combination: new(nemesis.Combination)}}, 0)
	require.ElementsMatch(t, []string{"n1", "n2"}, p.calm.servers)
}

func TestTheCalmLetsTheCheckersJudgeAMissingService(t *testing.T) {
	play := func(p *pacer, nodes string) { // a word for each node, with a letter for each transaction
		for i, kinds := range strings.Fields(nodes) {
			for _, kind := range kinds {
				p.completed(&history.Op{Asked: fmt.Sprint("n", i), F: history.Txn, Outcome: history.OK,
					In: history.ListOf(history.ListOf(history.Text(kind), history.Text("k"), history.Int(1)))}, 0)
			}
		}
	}
	for name, c := range map[string]struct {
		before, after string
		waits         bool
	}{
		"as before":             {"rw rw r", "rw rw r", false},
		"one writer fewer":      {"rw rw r", "rw r r", true},
		"one reader fewer":      {"rw rw", "rw w", true},
		"another primary":       {"rw r", "r rw", false},
		"a read-only sole node": {"rw", "r", true},
	} {
		p := newPacer(Spec{}, Run{SettleTimeout: time.Minute})
		play(&p, c.before)
		p.Begin(Baseline{})
		for _, waits := range []bool{c.waits, false} {
			p.enqueue(nemesis.Planned{ID: 1}, strategy.Hold{})
			p.Injected(p.lane, nemesis.Event{ID: 1, Outcome: nemesis.Outcome{Result: nemesis.ResultInstalled,
				Combination: new(nemesis.Combination)}}, 0)
			play(&p, c.after)
			require.False(t, p.calm.over(p.progress, time.Second))
			require.Equal(t, waits, !p.calm.over(p.progress, time.Minute+p.outage()), name)
			require.True(t, p.calm.over(p.progress, time.Hour), name)
		}
	}
}

func TestMaintenanceThatFailedLastInARoundIsRepeated(t *testing.T) {
	alone, found := nemesis.Find("compact+load")
	require.True(t, found)
	for last, repeats := range map[history.Type]int{history.OK: 0, history.Info: 1} {
		a := newAdaptive(Spec{Faults: []nemesis.Fault{alone}}, Run{})
		action := nemesis.RoundAction{Operation: "compact"}
		action.Install.Maintenance = []nemesis.MaintenanceCall{{Outcome: history.Fail}, {Outcome: last}}
		a.Healed(a.lane, nemesis.Event{}, nemesis.Event{Outcome: nemesis.Outcome{
			Combination: &nemesis.Combination{Actions: []nemesis.RoundAction{action}}}})
		require.Len(t, a.moves, repeats)
	}
}
