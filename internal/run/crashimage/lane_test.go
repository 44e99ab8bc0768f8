package crashimage

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestNodesThatWaitGetMoreWorkers(t *testing.T) {
	for waited, want := range map[time.Duration]int{0: 3, 30 * time.Second: 5, time.Minute: 11} {
		require.Equal(t, want, (&lane{occupied: time.Minute, waited: waited}).wantedWorkers(2), waited)
	}
	require.Equal(t, 3, new(lane).wantedWorkers(2), "before the first trial")
	require.Equal(t, maxWorkers, new(lane).wantedWorkers(64))
}
