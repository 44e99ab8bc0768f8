package runner

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
	"coup/internal/run/schedule"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/player"
)

// pollTimes is a tracker that notes when each round of status requests was sent.
type pollTimes struct {
	nopTracker
	at []time.Duration
}

func (p *pollTimes) observed(round []record.Observation) { p.at = append(p.at, round[0].Asked) }

// longestGap returns the longest time between two rounds that overlaps a period.
func (p *pollTimes) longestGap(from, to time.Duration) (longest time.Duration) {
	for i := 1; i < len(p.at); i++ {
		if p.at[i] > from && p.at[i-1] < to {
			longest = max(longest, p.at[i]-p.at[i-1])
		}
	}
	return longest
}

// Catches polls that stay slow during a fault, a recovery or an outage without a fault, and ones that are never slow.
func TestOnlyACalmClusterIsPolledSlowly(t *testing.T) {
	const outage = 20 * time.Second
	run := func(w *fakeWorld, faults ...nemesis.Fault) (*pollTimes, *loop, *memoryRecorder) {
		o, polls, recorded := testOptions(), new(pollTimes), new(memoryRecorder)
		o.Environment, o.Interval = "netns", 15*time.Second
		l := newLoop(w, o, subject{nodes: w.nodes}, faults, recorded, nil)
		l.track(polls)
		l.run()
		return polls, l, recorded
	}

	w := newFakeWorld()
	w.at(outage, func() { w.broken = true })
	w.at(outage+2*time.Second, func() { w.broken = false })
	polls, l, recorded := run(w)
	require.Equal(t, calmPoll, polls.longestGap(10*time.Second, outage))
	for _, e := range recorded.events {
		if e.Time >= outage && (e.Type == history.Info || e.Type == history.Fail && e.Error != history.ErrorMismatch) {
			require.Equal(t, pollInterval, polls.longestGap(e.Time+pollInterval, e.Time+time.Second))
		}
	}
	require.Equal(t, pollInterval, polls.longestGap(l.timeline.Quiet+pollInterval, l.timeline.End))

	w = newFakeWorld()
	polls, _, recorded = run(w, (&fakeFault{name: "fault", world: w}).fault())
	require.NotEmpty(t, recorded.faults)
	for _, e := range recorded.faults {
		require.Equal(t, pollInterval, polls.longestGap(e.Start+pollInterval, e.End+2*time.Second))
	}
}

func TestARandomScriptIsPolledSlowlyUnlessItWaitsForTheNodes(t *testing.T) {
	scripts, _ := catalogue.Find(player.CombinationFault)
	w, o := newFakeWorld(), testOptions()
	o.Environment = "netns"
	l := newLoop(w, o, subject{nodes: w.nodes}, []nemesis.Fault{scripts}, new(memoryRecorder), nil)
	l.poller.pending = true
	intervalAt := func(now time.Duration) time.Duration {
		l.poll(now)
		return l.poller.interval()
	}
	lane := l.injector.lanes[0]
	lane.fault, lane.Active = scripts.Name, &schedule.Active{Incomplete: true}
	require.Equal(t, scriptPoll, intervalAt(time.Second))
	l.injector.watch.AwaitStatus(2 * time.Second)
	require.Equal(t, pollInterval, intervalAt(2*time.Second+pollInterval/2))
	require.Equal(t, scriptPoll, intervalAt(3*time.Second))
	lane.Active.Incomplete = false
	require.Equal(t, pollInterval, intervalAt(4*time.Second))
}
