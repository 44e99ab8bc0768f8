package command

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/nemesis"
)

// Catches bisection runs that end before every fault of their schedule has been injected.
func TestABisectionsRunsHaveTheirFaults(t *testing.T) {
	late := []nemesis.Planned{{At: time.Minute, HealAt: 64 * time.Second}}
	require.Equal(t, 40*time.Second, enough(nil, 20*time.Second))
	require.Equal(t, 74*time.Second, enough(late, 20*time.Second))
}
