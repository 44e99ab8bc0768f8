package docker

import (
	"net/http"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/internal/testing/fakenode"
)

func TestCrashPointsInDocker(t *testing.T) {
	c := startIn(t, Environment{DiskHelper: true}, fakenode.System{}, cluster.Options{Nodes: 1, LoseUnsynced: true})
	require.NoError(t, c.CrashPointsPossible(crashpoint.Fsync))
	require.ErrorContains(t, c.CrashPointsPossible(crashpoint.Log), "cannot read a container's log")
	n, ctx := c.Nodes()[0], t.Context()
	plan := crashpoint.Plan{Pattern: "create second", PatternMode: crashpoint.Before}
	_, err := c.CrashPoints(ctx, "n1", crashpoint.Request{Arm: &plan})
	require.NoError(t, err)
	require.Empty(t, write(t, n, "file=first&sync=yes"))
	go func() {
		if response, err := http.Post(n.ClientURL+"/write?file=second&sync=yes", "", nil); err == nil {
			_ = response.Body.Close()
		}
	}()
	report, err := c.CrashPoints(ctx, "n1", crashpoint.Request{Wait: time.Minute})
	require.NoError(t, err)
	require.NotNil(t, report.Hit)
	require.NoError(t, c.Kill(ctx, "n1"))
	files, err := c.Files(ctx, "n1")
	require.NoError(t, err)
	require.Contains(t, files, "first")
	require.NotContains(t, files, "second")
	require.Empty(t, c.Unexpected())
}
