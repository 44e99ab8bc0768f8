package file

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMaxGrowth(t *testing.T) {
	parse := func(table map[string]any) (map[string]float64, error) {
		var s System
		s.MaxGrowth = table
		err := s.validateGrowth()
		return s.GrowthLimits(), err
	}
	limits, err := parse(map[string]any{"memory": "64MiB", "data": "1.5 GB", "files": int64(50), "start": "500ms"})
	require.NoError(t, err)
	require.Equal(t, map[string]float64{"memory": 64 << 20, "data": 1.5e9, "files": 50, "start": 0.5}, limits)
	for key, value := range map[string]any{"memory": int64(5), "data": "NaN MB", "files": "many", "threads": int64(-1),
		"start": "0s", "coup": "1GB", "cpu": int64(1)} {
		_, err := parse(map[string]any{key: value})
		require.ErrorContains(t, err, key)
	}
}
