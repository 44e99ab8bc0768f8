package checker

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches an optional fault that makes a run inconclusive by being absent or brief, and one that hides a window which
// was held for clients in vain, or a partition that was never proven.
func TestOptionalFaults(t *testing.T) {
	for name, c := range map[string]struct {
		faults []Fault
		gap    bool
	}{
		"never injected":    {nil, false},
		"skipped":           {[]Fault{{Attempt: Skipped}}, false},
		"brief":             {[]Fault{{Attempt: Installed, Brief: true}}, false},
		"held in vain":      {[]Fault{{Attempt: Installed}}, true},
		"unproven, network": {[]Fault{{Attempt: Indeterminate, Class: "network", Brief: true}}, true},
		"unproven, disk":    {[]Fault{{Attempt: Indeterminate, Class: "disk"}}, false},
	} {
		row := CoverageRow{Windows: len(c.faults), Owed: len(c.faults), Under: Tries{}, After: Tries{}}
		found := holes(Plan{Optional: true, KeepsQuorum: true}, row, c.faults, Options{}.withDefaults())
		require.Equal(t, c.gap, len(found) > 0, "%s: %v", name, found)
	}
}
