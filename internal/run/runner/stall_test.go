package runner

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
)

// A freezer stalls the machine when a step begins.
type freezer struct {
	Silent
	world  *fakeWorld
	step   string
	length time.Duration
}

func (f freezer) Step(s Step) {
	if s.Name == f.step && s.State == StepBegan {
		f.world.freeze(f.length)
	}
}

// Catches a healthy cluster that is reported as unavailable, and a harness error, when the machine stalled for longer
// than a step's timeout.
func TestAStallExtendsDeadlines(t *testing.T) {
	for _, step := range []string{"wait for a leader", "warm up", "heal", "wait to settle", "final reads"} {
		w, recorded := newFakeWorld(), &memoryRecorder{}
		l := newLoop(w, testOptions(), subject{nodes: w.nodes}, nil, recorded,
			freezer{world: w, step: step, length: 2 * time.Minute})
		l.run()
		require.Empty(t, l.found(), step)
		require.Empty(t, l.problems, step)
		require.Positive(t, l.timeline.Final, step)
		require.Equal(t, 2*time.Minute, w.stalled)
	}
}

// Catches a leaderless cluster that is blamed although its nodes hardly ran, one that is excused by a short stall, and
// a run that never ends.
func TestAFailureDuringAStallIsInconclusive(t *testing.T) {
	for _, c := range []struct {
		stalls time.Duration // the stall time in each second
		want   record.Verdict
	}{{920 * time.Millisecond, record.Inconclusive}, {50 * time.Millisecond, record.Unavailable}} {
		w := newFakeWorld()
		w.leaderless = true
		var again func()
		again = func() {
			w.freeze(c.stalls)
			w.at(w.now+time.Second, again)
		}
		again()
		l, recorded := play(t, w, testOptions(), nil)
		report := checker.Judge(t.Context(), record.Evidence{Timeline: l.timeline, Incidents: recorded.incidents},
			checker.Options{})
		require.Equal(t, c.want, report.Verdict, report.Reasons)
	}
}

// Catches a suspended machine that goes unreported, and slight clock drift that is mistaken for a suspension.
func TestStallsAndClockJumpsAreDetected(t *testing.T) {
	var s stallDetector
	for _, now := range [][2]time.Duration{{10, 10}, {20, 21}, {5020, 5020}, {5030, 3605030}, {5040, 3605040}} {
		s.note(now[0]*time.Millisecond, now[1]*time.Millisecond)
	}
	spans, jumps := s.seen()
	require.Equal(t, []record.Span{{From: 20 * time.Millisecond, To: 5020 * time.Millisecond}}, spans)
	require.Equal(t, []record.Jump{{At: 5030 * time.Millisecond, By: time.Hour}}, jumps)
	require.Equal(t, 5*time.Second, s.total)
}

// Catches a rest that counts as a stall, a stall that a rest hides, and rests that go on while the machine is slow.
func TestAStallDetectorRestsOnlyWhileItWakesUpInTime(t *testing.T) {
	var s stallDetector
	wake := func(late time.Duration) time.Duration {
		pause := s.pause()
		s.note(s.awake+pause+late, s.awake+pause+late)
		return pause
	}
	for s.awake < alertFor {
		require.Equal(t, wakeEvery, wake(0))
	}
	require.Equal(t, restingWake, wake(0))
	require.Equal(t, restingWake, wake(stallFrom-wakeEvery))
	require.Equal(t, stallFrom, s.total)
	require.Equal(t, wakeEvery, wake(0))
	require.Equal(t, stallFrom, s.total)
}
