package runner

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/doubt"
	"coup/checker/record"
)

// Catches a slow cluster on a starved machine that is accused or passes, a hang that starvation hides, and a wait that
// never ends.
func TestAMissedDeadlineIsConfirmedOnAStarvedMachine(t *testing.T) {
	const never = time.Hour
	for name, c := range map[string]struct {
		lost, leader time.Duration // in each second, and when the cluster gets one
		want         record.Verdict
	}{
		"late with idle CPUs":     {0, leaderBound * 3 / 2, record.Unavailable},
		"late with half a CPU":    {time.Second / 2, leaderBound * 3 / 2, record.Inconclusive},
		"never with half a CPU":   {time.Second / 2, never, record.Unavailable},
		"never with hardly a CPU": {time.Second * 9 / 10, never, record.Inconclusive},
		"in time with half a CPU": {time.Second / 2, leaderBound / 2, record.Pass},
	} {
		t.Run(name, func(t *testing.T) {
			w, recorded := newFakeWorld(), &memoryRecorder{}
			l := newLoop(w, testOptions(), subject{nodes: w.nodes}, nil, recorded, Silent{})
			var sample func()
			sample = func() {
				w.leaderless = w.now < c.leader
				l.starvation.add(w.now, c.lost)
				w.at(w.now+time.Second, sample)
			}
			sample()
			l.run()
			require.Less(t, w.now, never)
			if len(l.missed) == 0 {
				require.Equal(t, c.want == record.Pass, len(l.found()) == 0, l.found())
				require.NotEqual(t, record.Unavailable, c.want)
				return
			}
			report := checker.Judge(t.Context(), record.Evidence{Timeline: l.timeline, Incidents: recorded.incidents,
				Starved: l.starvation.seen()}, checker.Options{})
			require.Equal(t, c.want, report.Verdict, report.Reasons)
			starved := func(r record.Reason) bool { return r.Doubt == doubt.Starved }
			require.Equal(t, c.want == record.Inconclusive, slices.ContainsFunc(report.Reasons, starved))
		})
	}
}

func TestALongWaitForACPUIsCountedOnce(t *testing.T) {
	var s starvationWatch
	s.add(5*time.Second, time.Second/2)
	s.add(6*time.Second, time.Millisecond)
	s.add(7*time.Second, 4*time.Second)
	require.Equal(t, []record.Span{{From: 3 * time.Second, To: 7 * time.Second}}, s.seen())
}
