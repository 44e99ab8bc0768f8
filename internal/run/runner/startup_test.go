package runner

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/startup"
	"coup/cluster"
	"coup/history"
	"coup/workload"
)

// Catches deadlines that add up for a cluster that never elects a leader, and a slow starter that is stopped early.
func TestWhenAClusterThatRespondsIsGivenUp(t *testing.T) {
	const never = 999
	for name, c := range map[string]struct{ ready, failover, responds, forms, crashes, want int }{
		"no leader":                   {0, 0, 1, never, never, 30},
		"no leader, short ready time": {5, 0, 1, never, never, 11},
		"no leader, long ready time":  {90, 0, 1, never, never, 90},
		"slow failover":               {5, 20, 1, never, never, 31},
		"responds late":               {0, 0, 28, never, never, 38},
		"never responds":              {5, 0, never, never, never, never},
		"never serves":                {0, 0, 1, 1, never, 30},
		"forms late":                  {0, 0, 1, 28, never, 43},
		"crashed first start":         {0, 0, 1, never, 2, never},
	} {
		now := 0
		w := newStartWatch(cluster.Traits{Start: time.Duration(c.ready) * time.Second,
			Failover: time.Duration(c.failover) * time.Second}, func() time.Duration { return time.Duration(now) * time.Second })
		w.inspect = func(*startup.Facts) {}
		for ; now < never; now++ {
			w.status("n1", "")
			w.status("n2", map[bool]string{true: "connection refused"}[now < c.responds])
			switch {
			case now == c.crashes:
				w.crashing()
			case now == c.forms:
				w.formed()
			case now > c.forms:
				w.completed(workload.Op{}, &history.Op{Outcome: history.Fail, Error: "no leader"})
			}
			if f, _ := w.snapshot(); f.Hopeless() {
				break
			}
		}
		require.Equal(t, c.want, now, name)
	}
}

// Catches "no node has been queried yet" as the reason for a cluster that was given up on during its first start.
func TestASetupErrorSaysWhatTheNodesLack(t *testing.T) {
	w := newFakeWorld()
	w.leaderless = true
	l := newLoop(w, testOptions(), subject{nodes: w.nodes}, nil, &memoryRecorder{}, nil)
	l.start = newStartWatch(l.traits, w.Now)
	l.track(l.start)
	l.giveUp(startup.Facts{})
	l.run()
	require.Contains(t, l.setupError.Lack, "leader")
	require.Less(t, w.Now(), time.Second)
}
