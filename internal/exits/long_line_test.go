package exits

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/systems"
)

// Catches a search that ends silently at a very long line, and so misses a later crash.
func TestACrashAfterAVeryLongLineIsFound(t *testing.T) {
	log := strings.Repeat("x", maxLogLine+1) + "\nthe log is corrupt\n"
	message, _ := findCrash(strings.NewReader(log), systems.ExitPatterns{Broken: []string{"is corrupt"}})
	require.Equal(t, "the log is corrupt", message)
}
