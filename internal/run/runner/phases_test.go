package runner

import (
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches a phase that is added, dropped or moved for single runs but not for sweeps and soaks, or the reverse.
func TestAllRunsHaveTheSamePhases(t *testing.T) {
	phases := func(file string) string {
		source, err := os.ReadFile(file)
		require.NoError(t, err)
		found := regexp.MustCompile(`(?s)if l\.firstStart\(\).*?l\.end\(\)`).Find(source)
		require.NotEmpty(t, found, file)
		return string(found)
	}
	require.Equal(t, phases("run.go"), phases("phases.go"))
}
