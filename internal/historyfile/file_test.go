package historyfile

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
)

// Catches a check that ignores an interrupt because a search is still running.
func TestAnInterruptedCheckEnds(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	forever := make(chan struct{})
	defer close(forever)
	_, err := checkUntil(ctx, func() (checker.Report, error) {
		cancel()
		<-forever
		return checker.Report{}, nil
	})
	require.ErrorIs(t, err, errTooLate)
}
