package hunt

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/raftlab/mutants"
)

// Catches a campaign that accepts a bug that no scenario exposes, and an exemption that is no longer needed.
func TestEachBugMakesAScenarioFailOrSaysWhyNot(t *testing.T) {
	bug, excused, benign := mutants.Mutant{Name: "bug"}, mutants.Mutant{Name: "bug", Unplayed: "no words for it"},
		mutants.Mutant{Name: "change", Benign: true}
	for _, k := range []struct {
		mutant  mutants.Mutant
		failing []string
		wrong   string
	}{
		{bug, []string{"read/by-lease"}, ""},
		{bug, nil, "bug makes no scenario fail"},
		{bug, []string{"mutants/bug"}, "bug makes no scenario fail"}, // a minimized scenario explains no rule
		{excused, nil, ""},
		{excused, []string{"read/by-lease"}, "bug makes read/by-lease fail, although its patch says that no scenario detects it"},
		{benign, nil, ""},
		{benign, []string{"read/by-lease"}, "change is benign, but these scenarios fail: read/by-lease"},
	} {
		require.Equal(t, k.wrong, (&Campaign{Scenarios: t.TempDir()}).unplayed(k.mutant, k.failing))
	}
}
