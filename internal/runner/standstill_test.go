package runner

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
)

// freezer has the machine stand still when a step begins.
type freezer struct {
	unwatched
	world  *fakeWorld
	step   string
	length time.Duration
}

func (f freezer) Step(s Step) {
	if s.Name == f.step && s.State == StepBegan {
		f.world.freeze(f.length)
	}
}

// Catches a sound cluster that is called unavailable, and a suite that is said to have failed, because the machine
// stood still for longer than a step may take.
func TestAStandstillIsNobodysFault(t *testing.T) {
	for _, step := range []string{"wait for a leader", "warm up", "heal", "wait to settle", "final reads"} {
		w, recorded := newFakeWorld(), &tape{}
		l := newLoop(w, testOptions(), w.nodes, nil, recorded, freezer{world: w, step: step, length: 2 * time.Minute})
		l.run()
		require.Empty(t, l.found(), step)
		require.Empty(t, l.problems, step)
		require.Positive(t, l.timeline.Final, step)
		require.Equal(t, 2*time.Minute, w.stalled)
	}
}

// Catches a cluster without a leader that is accused although the nodes hardly ran, one that is excused by a short
// standstill, and a run that never ends.
func TestAStandstillProvesNothing(t *testing.T) {
	for _, c := range []struct {
		stalls time.Duration // for so long in each second
		want   checker.Verdict
	}{{920 * time.Millisecond, checker.Inconclusive}, {50 * time.Millisecond, checker.Unavailable}} {
		w := newFakeWorld()
		w.leaderless = true
		var again func()
		again = func() {
			w.freeze(c.stalls)
			w.at(w.now+time.Second, again)
		}
		again()
		l, _ := play(t, w, testOptions(), nil)
		require.Len(t, l.found(), 1)
		require.Equal(t, c.want, l.found()[0].Verdict, l.found()[0].Text)
		require.Equal(t, c.want == checker.Inconclusive, len(l.excused) == 1)
	}
}

// Catches a suspended machine of which nobody is told, and clocks that run a little apart and are taken for one.
func TestStandstillSeesStallsAndJumps(t *testing.T) {
	var s standstill
	for _, now := range [][2]time.Duration{{10, 10}, {20, 21}, {5020, 5020}, {5030, 3605030}, {5040, 3605040}} {
		s.note(now[0]*time.Millisecond, now[1]*time.Millisecond)
	}
	spans, jumps := s.seen()
	require.Equal(t, []checker.Span{{From: 20 * time.Millisecond, To: 5020 * time.Millisecond}}, spans)
	require.Equal(t, []checker.Jump{{At: 5030 * time.Millisecond, By: time.Hour}}, jumps)
	require.Equal(t, 5*time.Second, s.total)
}
