package command

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
)

// Catches a check that does not end when it is interrupted, since a search goes on.
func TestAnInterruptedCheckEnds(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	forever := make(chan struct{})
	defer close(forever)
	_, err := judgeUntil(ctx, func() (checker.Report, error) {
		cancel()
		<-forever
		return checker.Report{}, nil
	})
	require.ErrorIs(t, err, errTooLate)
}
