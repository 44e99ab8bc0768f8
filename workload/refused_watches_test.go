package workload

import (
	"cmp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/history"
)

func TestALoadReturnsToItsLastRefusal(t *testing.T) {
	for f, workload := range map[history.F]Definition{
		history.Watch: watchWorkload, history.WatchStream: mvccWorkload, history.Release: ephemeralWorkload,
	} {
		t.Run(string(f), func(t *testing.T) {
			took, tries := confirmRefusal(workload, f, 1<<20)
			require.InDelta(t, suspectTime, took, float64(2*time.Second))
			require.Greater(t, tries, 30)
			took, _ = confirmRefusal(workload, f, 2)
			require.Less(t, took, 5*time.Second, "an occasional refusal")
		})
	}
}

// confirmRefusal lets one key refuse an operation a number of times, from the end of the run on. It returns how long
// the load goes on, and how many of the refusals followed a change of that key.
func confirmRefusal(workload Definition, f history.F, refusals int) (took time.Duration, tries int) {
	const step = 5 * time.Millisecond
	o := Options{Seed: 1, Nodes: []string{"n1"}, Rate: 100, Concurrency: 3, Varied: true, Until: Never}
	o.Capabilities.WatchStream = true
	g := workload.Load(o)
	key, changed := "", false
	for now := step; now < time.Minute && (key == "" || g.(Confirmer).Confirming()); now += step {
		if key != "" {
			took += step
		}
		next := g.Next(now)
		if next.Kind != Invoke {
			continue
		}
		e := next.Op.Invocation(now)
		e.Type, e.Revision = history.OK, uint64(now/step)
		switch {
		case e.F == f && now > time.Second && cmp.Or(key, e.Key) == e.Key && refusals > 0:
			if refusals--; changed {
				tries++
			}
			if key, changed = e.Key, false; f == history.WatchStream {
				e.Value = history.ListOf(history.ListOf())
			} else {
				e.Type = history.Fail
			}
		case e.F == history.WatchStream:
			e.Value = history.ListOf(history.ListOf(history.ListOf(history.Int(1<<30), history.Int(1))))
		case e.F == history.Write && e.Key == key:
			changed = true
		}
		g.Completed(e)
	}
	return took, tries
}
