package schedule

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/history"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/workload"
)

// playReproduction drives a reproduction with a cluster that completes a write every writeEvery, unless down says
// otherwise. It returns the injected faults with their actual times, and when the workload ended.
func playReproduction(t *testing.T, recorded, repeated []nemesis.Planned, duration, writeEvery time.Duration,
	down func(injected int) bool) (played []nemesis.Planned, end time.Duration) {
	faults, err := catalogue.Parse("kill-node,kill-leader")
	require.NoError(t, err)
	nodes := []string{"n1"}
	s := New(Spec{Faults: faults, Nodes: 3, Duration: duration, Recorded: recorded, Adaptive: true, Reproduce: true,
		Repeated: repeated}, Run{Nodes: nodes, Notify: func(workload.NoticeKind) {}, SettleTimeout: time.Minute})
	s.Begin(Baseline{})
	l := s.Lanes()[0]
	for now := time.Millisecond; now < 5*time.Minute; now += time.Millisecond {
		if now%writeEvery == 0 && !down(len(played)) {
			s.Invoked()(&history.Op{F: history.Write, Outcome: history.OK, Invoke: now, Asked: "n1"}, now)
			s.Polled(Status{Nodes: nodes, Responses: []record.Observation{{Node: "n1", Asked: now}}, Agreed: true})
		}
		if s.Over(now, now >= duration) {
			return played, now
		}
		if l.Active == nil {
			if step, _ := s.Next(l, now); step != nil {
				e := nemesis.Event{ID: step.Planned.ID, Fault: step.Planned.Fault, Start: now, End: now,
					Result: nemesis.ResultInstalled, Targets: nodes}
				played, l.Active = append(played, step.Planned), &Active{Install: e}
				s.Injected(l, e, 0)
			}
		} else if install := l.Active.Install; now >= s.HealAt(l, now) {
			played[len(played)-1].HealAt, l.Active = now, nil
			s.Healed(l, install, nemesis.Event{ID: install.ID, Start: now, End: now})
		}
	}
	require.Fail(t, "the schedule never ended")
	return nil, 0
}

func neverDown(int) bool { return false }

var recordedEpisode = []nemesis.Planned{
	{ID: 7, Fault: "kill-node", Brief: true, At: time.Hour,
		State: &nemesis.State{WritesBefore: 20, Delay: time.Second, Writes: 50, Held: time.Second}},
	{ID: 8, Follows: 7, Fault: "kill-leader", Brief: true, At: 2 * time.Hour,
		State: &nemesis.State{Served: true, Delay: 30 * time.Millisecond, Held: 200 * time.Millisecond,
			Tail: 200 * time.Millisecond}},
}

// Catches a replay that goes by the recorded times, which on a faster or slower machine are other states.
func TestReproductionWaitsForTheRecordedStates(t *testing.T) {
	for _, every := range []time.Duration{5 * time.Millisecond, 40 * time.Millisecond, 100 * time.Millisecond} {
		played, _ := playReproduction(t, recordedEpisode, nil, time.Second, every, neverDown)
		require.Len(t, played, 2)
		require.Equal(t, 20*every, played[0].At)
		require.Equal(t, 50*every, played[0].HealAt-played[0].At)
		require.Equal(t, every+30*time.Millisecond, played[1].At-played[0].HealAt, "after the node has served")
		require.Equal(t, 200*time.Millisecond, played[1].HealAt-played[1].At)
	}
}

func TestReproductionRepeatsTheSuspectsUntilItsTimeIsOver(t *testing.T) {
	played, end := playReproduction(t, recordedEpisode, recordedEpisode, 5*time.Second, 10*time.Millisecond, neverDown)
	require.Len(t, played, 12)
	for i, p := range played {
		require.Equal(t, 7+i, p.ID)
		require.Equal(t, recordedEpisode[i%2].Fault, p.Fault)
		require.Equal(t, i%2*(p.ID-1), p.Follows)
	}
	require.Equal(t, []int{7, 9, 7}, []int{played[0].Choices(), played[2].Choices(), played[4].Choices()})
	require.Equal(t, played[11].HealAt+time.Millisecond, end, "the last episode is completed, and nothing follows")
}

func TestReproductionLetsClientsSeeTheDamageBeforeTheNextRound(t *testing.T) {
	episode := []nemesis.Planned{{ID: 1, Fault: "kill-node", Brief: true, State: &nemesis.State{Linger: time.Second}}}
	played, _ := playReproduction(t, episode, episode, 2*time.Second, 10*time.Millisecond, neverDown)
	require.Equal(t, time.Second, played[1].At-played[0].HealAt)
}

// Catches a replay that keeps injecting faults into a cluster that is down, and so hides the outage or wastes its time.
func TestReproductionEndsAtAnOutage(t *testing.T) {
	played, end := playReproduction(t, recordedEpisode, recordedEpisode, 4*time.Minute, 10*time.Millisecond,
		func(injected int) bool { return injected >= 2 })
	require.Len(t, played, 2)
	require.Greater(t, end-played[1].HealAt, checker.MaxGap)
	require.Less(t, end, time.Minute)
}

// Catches a replay that ends before a delayed failure can show.
func TestReproductionOutlastsTheQuietTime(t *testing.T) {
	faults := []nemesis.Planned{{ID: 1, Fault: "kill-node", Brief: true, State: &nemesis.State{Linger: 9 * time.Second}}}
	played, end := playReproduction(t, faults, faults, 5*time.Second, 5*time.Millisecond, neverDown)
	require.Len(t, played, 1)
	require.Equal(t, 9*time.Second, end-played[0].HealAt)
}
