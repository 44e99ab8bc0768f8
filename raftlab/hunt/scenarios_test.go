package hunt

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/raftlab/mutants"
)

// Catches a campaign that is content with a bug that no scenario shows, and an excuse that is not needed any more.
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
		{bug, []string{"mutants/bug"}, "bug makes no scenario fail"}, // what was shrunk from it tells nobody the rule
		{excused, nil, ""},
		{excused, []string{"read/by-lease"}, "bug makes read/by-lease fail, although its patch says that no scenario detects it"},
		{benign, nil, ""},
		{benign, []string{"read/by-lease"}, "change is benign, but these scenarios fail: read/by-lease"},
	} {
		require.Equal(t, k.wrong, (&Campaign{Scenarios: t.TempDir()}).unplayed(k.mutant, k.failing))
	}
}
