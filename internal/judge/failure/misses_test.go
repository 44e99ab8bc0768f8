package failure

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/history"
)

// Catches a stale value beside the loss if the first read to miss a write is not the first to return.
func TestOverlappingReadsShowOneLoss(t *testing.T) {
	slow := list("n1", 3)
	slow.Process, slow.Return = 7, seconds(5)
	found := groupRun("set", Run{}, op(history.Add, "k", history.Int(1), "n1", 1), slow, list("n1", 4), list("n1", 60))
	require.Equal(t, []string{lostWrite}, signatures(found))
}
