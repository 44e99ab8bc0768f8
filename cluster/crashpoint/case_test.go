package crashpoint

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFileNamesKeepTheirCase(t *testing.T) {
	point := new(namer).name(Call{Op: Rename, Path: "MANIFEST-000001", To: "CURRENT"})
	require.Equal(t, "rename MANIFEST-# to CURRENT", point)
	require.True(t, Match("rename current", point))
	require.True(t, Match("rename CURRENT", "rename manifest-# to current"))

	// A record and a coverage file of an earlier release still refer to the same point.
	const old = "rename manifest-# to current"
	w := Watcher{plan: Plan{Points: map[string]Mode{old: Names}}}
	require.Equal(t, Names, w.armed(point, operand(point)))

	path := filepath.Join(t.TempDir(), "coverage.json")
	stored := `{"version": 1, "points": {"` + old + `": {"seen": {"load": 1}, "hits": {"names": 1}}}}`
	require.NoError(t, os.WriteFile(path, []byte(stored), 0o644))
	c, err := OpenBuild(path, "")
	require.NoError(t, err)
	c.Saw(Load, map[string]int{point: 1})
	require.NoError(t, c.Save())
	require.Equal(t, []string{point}, c.Summary().Seen)
	require.Empty(t, c.Summary().NeverHit)
}
