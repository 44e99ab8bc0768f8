package bench

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/internal/run/runner"
)

// Catches a benchmark that counts operations that were not checked.
func TestMeasureOverhead(t *testing.T) {
	cost, err := measureOverhead(t.Context(), time.Second, 8, runner.Silent{})
	require.NoError(t, err)
	require.Positive(t, cost.Ops)
	require.Positive(t, cost.Checked)
}
