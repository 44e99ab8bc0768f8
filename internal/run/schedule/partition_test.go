package schedule

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/internal/random"
)

// Catches a default run in which no connection ever times out, and a short run that spends its time in one partition.
func TestOnlyLongRunsHaveLongPartitions(t *testing.T) {
	long := func(duration time.Duration, nodes int) (faults []string) {
		spec := defaultSpec(t, nodes)
		spec.Duration = duration
		r := newAdaptive(spec, Run{}).rotation
		for elapsed := time.Duration(0); elapsed < duration; {
			d := dice{Rand: random.Stream(1, "test"), Failover: time.Second, Elapsed: elapsed, Opening: r.opens()}
			turn, first := r.next(elapsed, duration-elapsed)
			moves, err := turn.play(d, first)
			require.NoError(t, err)
			if h := moves[0].Hold; h.AtLeast >= longPartition && h.Backlog == 0 {
				faults = append(faults, first.Fault)
			}
			took := max(turn.Length, moves[0].Hold.AtLeast)
			elapsed, turn.spent = elapsed+took, turn.spent+took.Seconds()/turn.Share
		}
		return faults
	}
	require.Empty(t, long(time.Minute, 3))
	require.Empty(t, long(10*time.Minute, 2))
	require.NotEmpty(t, long(2*time.Minute, 3))
	require.Subset(t, long(10*time.Minute, 3), []string{"isolate-leader", "isolate-follower"})
}
