package faults_test

import (
	"context"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/catalogue"
)

// Catches a snapshot that was not really replaced while it was sent, and a follower that does not
// catch up.
func TestSnapshotsAreOutdatedInNamespaces(t *testing.T) {
	t.Parallel()
	options := cluster.Options{
		Run: "outdate", Nodes: 3, Dir: t.TempDir(), Failpoints: true,
		NodeArguments: []string{"--snapshot-chunk-bytes=64", "--snapshot-keep=1"},
	}
	inNamespaces(t, "../../../cmd/raftnode", options, func(c cluster.Cluster) {
		_ = statuses(t, c)
		view := look(t, c)
		defer view.client.Close()
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		go writeOn(ctx, view)
		require.Eventually(t, func() bool { // the transfer of so many keys takes seconds
			s, err := view.client.Status(ctx, view.nodes[0])
			return err == nil && s.Applied > 200
		}, time.Minute, 20*time.Millisecond)
		faults, err := catalogue.Parse("superseded-snapshot")
		require.NoError(t, err)
		require.NoError(t, faults[0].Check(c))
		installed, out := faults[0].Install(ctx, c, view, rand.New(rand.NewPCG(7, 7)))
		require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
		require.Len(t, out.Orders, 1)
		away := out.Targets[0]
		s, err := view.client.Status(ctx, away)
		require.NoError(t, err)
		require.Less(t, s.Snapshot, out.Orders[0].Before, "it has not got the first")
		late := func(id string) bool {
			r, err := c.(cluster.Breaker).Failpoints(t.Context(), id)
			require.NoError(t, err)
			return r.Messages.Faults != cluster.MessageFaults{}
		}
		for _, id := range view.nodes {
			require.Equal(t, id == away, late(id), id)
		}
		for range 3 {
			installed.(nemesis.Periodic).Act(ctx)
		}
		healed := installed.Heal(ctx)
		require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
		require.Greater(t, healed.Changes, 1)
		require.GreaterOrEqual(t, len(healed.Parts), healed.Changes, "each partition has its own record")
		require.False(t, late(away))
		require.Eventually(t, func() bool {
			s, err = view.client.Status(ctx, away)
			return err == nil && s.Applied > healed.Orders[healed.Changes-1].After
		}, 30*time.Second, 20*time.Millisecond)
		require.Empty(t, c.(cluster.ExitReporter).Unexpected())
	})
}

// writeOn keeps writing many keys.
func writeOn(ctx context.Context, view asked) {
	for i := 0; ctx.Err() == nil; i++ {
		for _, id := range view.nodes {
			if _, err := view.client.Write(ctx, id, string(rune('a'+i%26))+string(rune('a'+i/26%26)),
				"a value of some length"); err == nil {
				break
			}
		}
	}
}
