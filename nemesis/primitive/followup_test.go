package primitive_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/internal/testing/fakecluster"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/primitive"
)

func TestAPausedLeaderResumesBeforeItsPartitionEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := fakecluster.New(3)
		fault, _ := catalogue.Find("pause-isolated-leader")
		active, installed := fault.Install(t.Context(), c, n1Leads{}, rand.New(rand.NewPCG(1, 1)))
		require.Equal(t, nemesis.ResultInstalled, installed.Result, installed.Reason)
		require.Equal(t, "paused", installed.Processes["n1"].State)

		healed := make(chan nemesis.Outcome)
		go func() { healed <- active.Heal(t.Context()) }()
		time.Sleep(200 * time.Millisecond)
		c.Mu.Lock()
		state, cut := c.Processes["n1"].State, c.Cuts[cluster.Link{From: "n2", To: "n1"}]
		c.Mu.Unlock()
		require.Equal(t, nemesis.ResultHealed, (<-healed).Result)
		require.Equal(t, "running", state)
		require.True(t, cut)
		require.True(t, c.Whole())
	})
}

// failsAfterKilling is a cluster whose kills end the process and then return an error.
type failsAfterKilling struct {
	*fakecluster.Cluster
	err error
}

func (c failsAfterKilling) Kill(ctx context.Context, node string) error {
	return errors.Join(c.Cluster.Kill(ctx, node), c.err)
}

// A node that has just exited by itself is dead as intended. A node that keeps its unsynced data has not lost power.
func TestAKillIsNotProvenIfThePowerLossFailed(t *testing.T) {
	for want, err := range map[nemesis.Result]error{
		nemesis.ResultInstalled:     os.ErrProcessDone,
		nemesis.ResultIndeterminate: errors.New(cluster.LossError(os.ErrDeadlineExceeded).Error()), // as over ssh
	} {
		_, outcome := primitive.Killing.Hit(t.Context(), failsAfterKilling{fakecluster.New(3), err}, []string{"n1"})
		require.Equal(t, want, outcome.Result, outcome.Reason)
	}
}
