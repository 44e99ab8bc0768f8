package failure

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
)

func TestAKnownFailureNeedsEveryStepOfItsCause(t *testing.T) {
	injected := []string{PowerLoss, Partition, "crash point rename snap/*"}
	for cause, want := range map[string]bool{
		"no fault": true, "partition": true, "pause": false, "crash point ...": true, "crash point fsync wal": false,
		"power loss damaged wal": true, "partition, then power loss": true, "maintenance, then power loss": false,
	} {
		require.Equal(t, want, CouldOccur(checker.KnownFailure{Causes: []string{"clock", cause}}, injected), cause)
	}
	require.True(t, CouldOccur(checker.KnownFailure{}, injected))
	require.False(t, CouldOccur(checker.KnownFailure{}, nil))
}
