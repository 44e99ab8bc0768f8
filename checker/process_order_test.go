package checker

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
)

// Catches operations of one process that count as concurrent because the timestamps are coarse, and operations of
// different processes that do not. The history is too long for the checker to keep in memory.
func TestProcessOrderWithCoarseTimes(t *testing.T) {
	events := steady(13_000) // from two processes
	for i := range events {
		events[i].Time = events[i].Time.Truncate(20 * time.Millisecond)
	}
	check := func() Report {
		report, err := CheckStream(t.Context(),
			func(take func([]history.Event) error) error { return take(slices.Clone(events)) },
			func() []string { return nil }, Options{})
		require.NoError(t, err)
		return report
	}

	last := len(events) - 1
	require.Equal(t, events[last].Time, events[last-8].Time)
	events[last].Value = history.Int(12_997) // a value that has since been overwritten twice
	events[last-1].Process, events[last].Process = 3, 3
	require.Equal(t, record.Pass, check().Verdict, "it may have been read before that")
	events[last-1].Process, events[last].Process = 1, 1
	require.Equal(t, record.Violation, check().Verdict, "by the very process that read it")
}
