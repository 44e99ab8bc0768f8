//go:build linux

package sshhosts

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/cluster/crashpoint"
)

func TestCrashPointsOnMachines(t *testing.T) {
	c, ctx := start(t, cluster.Options{LoseUnsynced: true}, "m1").(*linked), t.Context()
	if err := c.CrashPointsPossible(crashpoint.Fsync); err != nil {
		t.Skip(err)
	}
	ask(t, c, 1)
	plan := crashpoint.Plan{Pattern: "create second", PatternMode: crashpoint.Before}
	_, err := c.CrashPoints(ctx, "n1", crashpoint.Request{Arm: &plan})
	require.NoError(t, err)
	for _, file := range []string{"first", "second"} {
		response, err := http.Post(c.Nodes()[0].ClientURL+"/write?sync=yes&file="+file, "", nil)
		if require.Equal(t, file == "second", err != nil, "the node must die in the second request"); err == nil {
			require.NoError(t, response.Body.Close())
		}
	}
	report, err := c.CrashPoints(ctx, "n1", crashpoint.Request{Wait: time.Minute})
	require.NoError(t, err)
	require.Equal(t, "create second", report.Hit.Point)
	_ = c.Kill(ctx, "n1") // the agent may have finished killing it
	files, err := c.Files(ctx, "n1")
	require.NoError(t, err)
	require.Contains(t, files, "first")
	require.NotContains(t, files, "second")
	require.Empty(t, c.Unexpected())
}
