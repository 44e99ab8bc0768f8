package schedule

import (
	"os"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches a strategy, or one of its first faults, that the design page omits.
func TestTheTableOfStrategiesIsUpToDate(t *testing.T) {
	const path = "docs/design/schedule.md"
	page, err := os.ReadFile("../../../" + path)
	require.NoError(t, err)
	for _, s := range builtIn {
		row := regexp.MustCompile(`(?m)^\| ` + regexp.QuoteMeta(s.Name) + ` \|[^|]*`).Find(page)
		require.NotEmpty(t, row, "the strategy %q needs a row in %s", s.Name, path)
		for _, m := range s.First {
			require.Contains(t, string(row), "`"+m.Fault+"`", "the row of the strategy %q in %s", s.Name, path)
		}
	}
}
