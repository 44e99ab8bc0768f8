package faultlist

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches a path with a drive letter that is parsed as a weight, which would make upgrade tests impossible from
// Windows.
func TestAWindowsPathIsNotAWeight(t *testing.T) {
	for text, weight := range map[string]int{`rolling-upgrade=C:\new\raftnode`: 1,
		`rolling-upgrade=C:\new\raftnode:3`: 3} {
		i, err := parseItem(text)
		require.NoError(t, err)
		require.Equal(t, item{name: "rolling-upgrade", value: `C:\new\raftnode`, weight: weight}, i)
	}
}
