//go:build linux

package netns

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/cluster/powerfs"
)

// A real process is stopped at the exact step, and its disk holds what the mode says.
func TestCrashPointsInNamespaces(t *testing.T) {
	if err := powerfs.Possible(); err != nil {
		t.Skip(err)
	}
	const script = `cd "$(echo "$*" | sed 's/.*--data \([^ ]*\).*/\1/')"
echo x > synced; sync synced; echo x > unsynced; mkdir a; echo made a; mkdir b; touch end; sync end; exec sleep 1000`
	c := startScriptWith(t, script, cluster.Options{LoseUnsynced: true})
	ctx := t.Context()
	for _, step := range []struct {
		pattern string
		mode    crashpoint.Mode
		want    map[string]string
	}{
		{"fsync synced", crashpoint.Before, map[string]string{}},
		{"mkdir a", crashpoint.After, map[string]string{"synced": "x\n"}},
		{"mkdir a", crashpoint.Names, map[string]string{"synced": "x\n", "unsynced": ""}},
		{"log made a", crashpoint.Process, map[string]string{"synced": "x\n", "unsynced": "x\n"}},
	} {
		_ = c.Kill(ctx, "n1") // it is dead after the first step
		require.NoError(t, c.SetBack(ctx, "n1", nil))
		plan := crashpoint.Plan{Pattern: step.pattern, PatternMode: step.mode}
		_, err := c.CrashPoints(ctx, "n1", crashpoint.Request{Arm: &plan})
		require.NoError(t, err)
		require.NoError(t, c.Restart(ctx, "n1"))
		report, err := c.CrashPoints(ctx, "n1", crashpoint.Request{Wait: time.Minute})
		require.NoError(t, err)
		require.NotNil(t, report.Hit, step.pattern)
		_ = c.Kill(ctx, "n1") // the watcher may have killed it already
		files, err := c.Files(ctx, "n1")
		require.NoError(t, err)
		require.Equal(t, slices.Sorted(maps.Keys(step.want)), slices.Sorted(maps.Keys(files)), step)
		for name, content := range step.want {
			require.Equal(t, content, string(files[name]), step)
		}
	}
	require.Empty(t, c.Unexpected())
}
