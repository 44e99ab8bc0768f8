package record

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Catches a median of medians, and a merge that changes one of its parts.
func TestFailoverTimesCoverAllMergedRuns(t *testing.T) {
	scope := func(lengths ...time.Duration) *Scope {
		d := &Disruptions{LeaderKills: len(lengths)}
		for _, length := range lengths {
			d.AddFailover(length * time.Millisecond)
		}
		return &Scope{Disruptions: d}
	}
	first := scope(100, 100, 300, 0)
	merged := first.Merge(scope(900)).Merge(scope()).Merge(new(Scope)).Merge(scope(400)).Disruptions
	count, median, longest := merged.FailoverTimes()
	require.Equal(t, []any{6, 5, 300 * time.Millisecond, 900 * time.Millisecond},
		[]any{merged.LeaderKills, count, median, longest})
	require.Equal(t, scope(100, 100, 300, 0), first)
}
