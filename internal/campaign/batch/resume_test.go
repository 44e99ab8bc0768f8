package batch

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
)

// Catches a failure that is dropped because an identical cell was running, and an interrupted cell whose time is taken
// from the remaining cells.
func TestResumeRepeatsOnlyTheInterruptedCell(t *testing.T) {
	cell := Cell{Name: "twice", Command: []string{"run"}}
	failed := Result{Cell: cell, Verdict: record.Violation, Took: time.Minute}
	stopped := Result{Cell: cell, Verdict: record.Inconclusive, Took: time.Second}
	for name, before := range map[string]Report{
		"killed":      {Cells: []Result{failed}, Begun: &Result{Cell: cell}, Took: failed.Took},
		"interrupted": {Cells: []Result{failed, stopped}, Begun: &stopped, Took: failed.Took + stopped.Took},
	} {
		require.False(t, before.Complete(), name)
		b := Batch{Cells: []Cell{cell, cell}}
		b.Resume(before)
		require.Equal(t, []Result{failed}, b.Before.Cells, name)
		require.Equal(t, failed.Took, b.Before.Took, name)
		require.Len(t, b.Cells, 1, name)
	}
}
