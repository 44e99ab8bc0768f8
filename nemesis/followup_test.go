package nemesis_test

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/internal/fakecluster"
	"coup/nemesis"
)

func TestAPausedLeaderResumesBeforeItsPartitionEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := fakecluster.New(3)
		fault, _ := nemesis.Find("pause-isolated-leader")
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
