package primitive

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/internal/testing/fakecluster"
	"coup/nemesis"
)

// Catches a disk fault that can never be healed, because each restart is canceled before it has finished.
func TestANodeWithABrokenDiskMayRestartSlowly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := slowRestarts{fakecluster.New(3)}
		require.NoError(t, c.Kill(t.Context(), "n1"))
		require.NoError(t, Broken{Cluster: c, Node: "n1"}.start(t.Context()))
	})
}

// slowRestarts is a cluster in which a restart takes five seconds, as that of a container can on a busy machine.
type slowRestarts struct{ *fakecluster.Cluster }

func (s slowRestarts) Restart(ctx context.Context, node string) error {
	if !nemesis.Pause(ctx, 5*time.Second) {
		return ctx.Err()
	}
	return s.Cluster.Restart(ctx, node)
}
