package primitive_test

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/internal/testing/fakecluster"
	"coup/internal/testing/faulttest"
	"coup/nemesis"
)

// Catches a cut that counts as proven although it lets some datagrams through, and a link that counts as cut because
// one datagram was lost.
func TestProbesProveOnlyTheirLinks(t *testing.T) {
	for received := range 6 {
		probes := []cluster.Probe{{From: "n1", To: "n2", Sent: 5, Received: received}}
		carries := func(is bool) func(cluster.Link) bool { return func(cluster.Link) bool { return is } }
		require.Equal(t, received == 0, nemesis.WrongProbe(probes, carries(false)) == nil, received)
		require.Equal(t, received > 2, nemesis.WrongProbe(probes, carries(true)) == nil, received)
	}
}

// Catches healing that leaves links cut, a change without a record, and steps after the healing.
func TestStagedPartitionsHealAtAnyStage(t *testing.T) {
	for _, name := range []string{"flapping", "swizzle", "stale-candidate"} {
		for acts := range 40 {
			f := fakecluster.New(5)
			f.Virtual = true
			in, out := faulttest.Find(name).Install(t.Context(), f, faulttest.Leaders{"n1"}, faulttest.Rand(uint64(acts)))
			require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
			faulttest.Play(t, in, acts)
			healed := in.Heal(t.Context())
			require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
			require.Empty(t, healed.Reason)
			require.True(t, f.Whole())
			require.Equal(t, acts > 0, healed.Changes > 0)
			if name == "flapping" {
				require.Len(t, healed.Parts, 1+acts/2)
			}
			require.Negative(t, in.(nemesis.Periodic).Rest(), "nothing is cut after healing")
		}
	}
}

// Catches a step without effect that counts as done.
func TestAFailedStepIsReported(t *testing.T) {
	f := fakecluster.New(5)
	f.Virtual = true
	in, out := faulttest.Find("flapping").Install(t.Context(), f, faulttest.Leaders{"n1"}, faulttest.Rand(1))
	require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
	f.Pretends = []string{"restore"}
	faulttest.Play(t, in, 3)
	require.Negative(t, in.(nemesis.Periodic).Rest())
	require.Equal(t, nemesis.ResultNotHealed, in.Heal(t.Context()).Result)
	f.Pretends = nil
	for l := range f.Cuts {
		delete(f.Cuts, l)
	}
	healed := in.Heal(t.Context())
	require.Equal(t, nemesis.ResultHealed, healed.Result)
	require.Contains(t, healed.Reason, "should be open")
}

// leaky is a cluster that degrades more links than it should.
type leaky struct{ *fakecluster.Cluster }

func (l leaky) Degrade(ctx context.Context, links []cluster.Link, d cluster.Degradation) error {
	return l.Cluster.Degrade(ctx, nemesis.AllLinks(nemesis.IDs(l)), d)
}

// Catches a degradation that affects other links.
func TestOtherLinksMustBeSpared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for seed := range uint64(10) {
			c := leaky{fakecluster.New(5)}
			_, out := faulttest.Find("loss").Install(t.Context(), c, faulttest.Leaders{"n1"}, faulttest.Rand(seed))
			if len(out.Targets) == 5 {
				continue
			}
			require.Equal(t, nemesis.ResultIndeterminate, out.Result)
			require.Contains(t, out.Reason, "were lost: expected at most")
			return
		}
		t.Fatal("all of the network was drawn each time")
	})
}

// Catches a fault that always hits the same nodes.
func TestDegradedNodesAreRandom(t *testing.T) {
	for _, c := range []struct {
		fault string
		want  []int
	}{{"loss", []int{1, 5}}, {"half-open", []int{1}}} {
		sizes, leader := map[int]bool{}, map[bool]bool{}
		for seed := range uint64(40) {
			f := fakecluster.New(5)
			f.Virtual = true
			_, out := faulttest.Find(c.fault).Install(t.Context(), f, faulttest.Leaders{"n1"}, faulttest.Rand(seed))
			require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
			sizes[len(out.Targets)] = true
			if len(out.Targets) == 1 {
				leader[out.Targets[0] == "n1"] = true
			}
		}
		require.Len(t, sizes, len(c.want))
		for _, n := range c.want {
			require.True(t, sizes[n])
		}
		require.Len(t, leader, 2, "the leader, and followers")
	}
}
