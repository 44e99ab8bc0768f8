package nemesis_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/internal/testing/fakecluster"
	"coup/internal/testing/faulttest"
	"coup/nemesis"
	"coup/nemesis/catalogue"
)

func TestAFaultAtAnEventHasItsClass(t *testing.T) {
	require.Equal(t, nemesis.ClassProcess, faulttest.Find("kill-leader@joint-entered").Class)
	_, known := catalogue.Find("restart n1")
	require.False(t, known)
}

// Catches classes with the same timing, timing that is out of bounds, two faults of a class at the same time, and a
// fault that is never injected.
func TestEachClassHasItsOwnRhythm(t *testing.T) {
	faults, err := catalogue.Parse("network,process,membership,disk,clock")
	require.NoError(t, err)
	byName := map[string]nemesis.Fault{}
	for _, f := range faults {
		byName[f.Name] = f
	}
	timing := nemesis.Timing{Start: 3 * time.Second, End: 200 * time.Second, Interval: 7 * time.Second,
		Window: 4 * time.Second}
	gaps := map[time.Duration]bool{}
	for seed := range uint64(50) {
		plan := nemesis.Overlapping(func(class string) nemesis.Rand {
			return faulttest.Rand(seed*100 +
				uint64(len(class)))
		}, faults, timing)
		came := map[string]int{}
		lanes := map[string][]nemesis.Planned{}
		overlaps := 0
		for i, p := range plan {
			require.Equal(t, i+1, p.ID)
			require.GreaterOrEqual(t, p.At, timing.Start)
			require.LessOrEqual(t, p.HealAt, timing.End)
			if i > 0 {
				require.GreaterOrEqual(t, p.At, plan[i-1].At)
				if p.At < plan[i-1].HealAt {
					overlaps++
				}
			}
			came[p.Fault]++
			class := byName[p.Fault].Class
			lanes[class] = append(lanes[class], p)
		}
		require.Len(t, came, len(faults), "each fault comes")
		require.Greater(t, overlaps, len(plan)/4)
		for class, lane := range lanes {
			for i, p := range lane[1:] {
				require.Greater(t, p.At, lane[i].HealAt, class)
			}
			interval := (lane[len(lane)-1].At - lane[0].At) / time.Duration(len(lane)-1)
			require.InDelta(t, 1.08, float64(interval)/float64(timing.Interval), 0.55, "%s: %v", class, interval)
			gaps[interval.Truncate(100*time.Millisecond)] = true
			for _, p := range lane {
				require.InDelta(t, 1.08, float64(p.HealAt-p.At)/float64(timing.Window), 0.65, "%s: %v", class, p.HealAt-p.At)
			}
		}
	}
	require.Greater(t, len(gaps), 20)
}

// Catches a cut that cannot be proven or healed because a node has left or returned meanwhile, and
// links that stay cut.
func TestAPartitionOutlivesItsNodes(t *testing.T) {
	for _, back := range []bool{false, true} {
		e := fakecluster.New(5)
		in, out := nemesis.CutLinks(t.Context(), e, []string{"n4", "n5"}, nemesis.Between([]string{"n4", "n5"}, []string{"n1", "n2", "n3"}))
		require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
		gone := e.Present[4]
		e.Present = e.Present[:4]
		if back {
			// One step without the node, and one after its return.
			_, err := in.Become(t.Context(), nemesis.Between([]string{"n5"}, []string{"n1"}))
			require.NoError(t, err)
			e.Present = append(e.Present, gone)
			_, err = in.Become(t.Context(), nemesis.Between([]string{"n4", "n5"}, []string{"n1", "n2"}))
			require.NoError(t, err)
			require.True(t, e.Cuts[cluster.Link{From: "n5", To: "n2"}])
		}
		healed := in.Heal(t.Context())
		require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
		require.Empty(t, e.Cuts)
	}
}
