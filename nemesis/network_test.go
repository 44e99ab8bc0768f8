package nemesis

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"coup/cluster"
)

// drawCluster generates a cluster's nodes, its leader, and a random source for other choices.
func drawCluster(t *rapid.T, least int) (nodes []string, leader string, rng *rand.Rand) {
	for i := range rapid.IntRange(least, 11).Draw(t, "nodes") {
		nodes = append(nodes, fmt.Sprintf("n%d", i+1))
	}
	return nodes, rapid.SampledFrom(nodes).Draw(t, "leader"), seeded(rapid.Uint64().Draw(t, "seed"))
}

// sees returns the nodes that a node can reach in both directions, including itself.
func sees(nodes []string, cut []cluster.Link, id string) (seen []string) {
	for _, other := range nodes {
		there, back := cluster.Link{From: id, To: other}, cluster.Link{From: other, To: id}
		if !slices.Contains(cut, there) && !slices.Contains(cut, back) {
			seen = append(seen, other)
		}
	}
	return seen
}

// Catches a node without a majority, and two nodes with the same one.
func TestOnARingEachNodeSeesAMajorityOfItsOwn(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		nodes, leader, rng := drawCluster(t, 4)
		_, cut := ring(nodes, leader, rng)
		known := map[string]bool{}
		for _, id := range nodes {
			seen := sees(nodes, cut, id)
			require.Greater(t, 2*len(seen), len(nodes))
			require.Less(t, len(seen), len(nodes))
			require.False(t, known[fmt.Sprint(seen)], "%s sees the same as another: %v", id, seen)
			known[fmt.Sprint(seen)] = true
		}
		requireProper(t, nodes, cut)
	})
}

// Catches a bridge that does not see all nodes, a second bridge, and halves that see each other.
func TestABridgeAloneSeesBothHalves(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		nodes, leader, rng := drawCluster(t, 3)
		targets, cut := bridged(nodes, leader, rng)
		require.Len(t, targets, 1)
		require.NotEqual(t, leader, targets[0])
		require.Len(t, sees(nodes, cut, targets[0]), len(nodes))
		for _, id := range Without(nodes, targets[0]) {
			seen := len(sees(nodes, cut, id))
			require.Contains(t, []int{1 + len(nodes)/2, 1 + (len(nodes)-1)/2}, seen, "half, and the bridge")
		}
		requireProper(t, nodes, cut)
	})
}

// Catches a leader that is hit instead, and a follower that is not cut off completely.
func TestAFollowerIsIsolated(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		nodes, leader, rng := drawCluster(t, 3)
		targets := aFollower(&Scene{Cluster: newFake(len(nodes)), Rand: rng, Leader: leader})
		cut := isolated(nodes, targets)
		require.NotEqual(t, []string{leader}, targets)
		require.Equal(t, targets, sees(nodes, cut, targets[0]))
		require.Len(t, cut, 2*(len(nodes)-1))
		requireProper(t, nodes, cut)
	})
}

// Catches a random partition that cuts no links, or all of them.
func TestGrudgesLeaveSomeLinks(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		nodes, leader, rng := drawCluster(t, 3)
		targets, cut := atRandom(nodes, leader, rng)
		require.NotEmpty(t, targets)
		require.NotEmpty(t, cut)
		require.Less(t, len(cut), len(nodes)*(len(nodes)-1))
		requireProper(t, nodes, cut)
	})
}

// requireProper checks that each link exists and occurs once.
func requireProper(t require.TestingT, nodes []string, cut []cluster.Link) {
	known := map[cluster.Link]bool{}
	for _, l := range cut {
		require.False(t, known[l], l)
		known[l] = true
		require.Contains(t, nodes, l.From)
		require.Contains(t, nodes, l.To)
		require.NotEqual(t, l.From, l.To)
	}
}

// Catches a cut that counts as proven although it lets some datagrams through, and a link that counts as cut because
// one datagram was lost.
func TestProbesProveOnlyTheirLinks(t *testing.T) {
	for received := range 6 {
		probes := []cluster.Probe{{Link: cluster.Link{From: "n1", To: "n2"}, Sent: 5, Received: received}}
		carries := func(is bool) func(cluster.Link) bool { return func(cluster.Link) bool { return is } }
		require.Equal(t, received == 0, wrongProbe(probes, carries(false)) == nil, received)
		require.Equal(t, received > 2, wrongProbe(probes, carries(true)) == nil, received)
	}
}

// play calls Act the given number of times, or until the fault has no more steps.
func play(t *testing.T, in Installed, times int) {
	t.Helper()
	staged := in.(Periodic)
	for range times {
		if staged.Rest() < 0 {
			return
		}
		staged.Act(t.Context())
	}
}

// Catches a swizzle that does not cut nodes off one by one, reconnects them in the same order, or leaves links cut.
func TestSwizzleCutsAndRestoresOneByOne(t *testing.T) {
	for seed := range uint64(30) {
		synctest.Test(t, func(t *testing.T) {
			f := newFake(3 + int(seed%5))
			in, out := swizzle.Install(t.Context(), f, leaders{"n1"}, seeded(seed))
			require.Equal(t, ResultInstalled, out.Result, out.Reason)
			for staged := in.(Periodic); staged.Rest() >= 0; staged.Act(t.Context()) {
				require.GreaterOrEqual(t, staged.Rest(), 50*time.Millisecond)
				require.Less(t, staged.Rest(), 300*time.Millisecond)
				time.Sleep(staged.Rest())
			}
			require.True(t, f.Whole())
			parts := in.Heal(t.Context()).Parts
			require.Len(t, parts, len(out.Targets))
			for _, part := range parts {
				require.Subset(t, out.Targets, part.Install.Targets)
				require.ElementsMatch(t, isolated(IDs(f), part.Install.Targets), part.Install.Links)
				require.Greater(t, part.Heal.Start, parts[len(parts)-1].Install.End)
			}
			require.False(t, slices.IsSortedFunc(parts, func(a, b ScriptAction) int { return int(a.Heal.Start - b.Heal.Start) }))
		})
	}
}

// Catches healing that leaves links cut, a change without a record, and steps after the healing.
func TestStagedPartitionsHealAtAnyStage(t *testing.T) {
	for _, name := range []string{"flapping", "swizzle", "stale-candidate"} {
		for acts := range 40 {
			f := newFake(5)
			f.Virtual = true
			in, out := named(name).Install(t.Context(), f, leaders{"n1"}, seeded(uint64(acts)))
			require.Equal(t, ResultInstalled, out.Result, out.Reason)
			play(t, in, acts)
			healed := in.Heal(t.Context())
			require.Equal(t, ResultHealed, healed.Result, healed.Reason)
			require.Empty(t, healed.Reason)
			require.True(t, f.Whole())
			require.Equal(t, acts > 0, healed.Changes > 0)
			if name == "flapping" {
				require.Len(t, healed.Parts, 1+acts/2)
			}
			require.Negative(t, in.(Periodic).Rest(), "nothing is cut after healing")
		}
	}
}

// Catches a step without effect that counts as done.
func TestAFailedStepIsReported(t *testing.T) {
	f := newFake(5)
	f.Virtual = true
	in, out := named("flapping").Install(t.Context(), f, leaders{"n1"}, seeded(1))
	require.Equal(t, ResultInstalled, out.Result, out.Reason)
	f.Pretends = []string{"restore"}
	play(t, in, 3)
	require.Negative(t, in.(Periodic).Rest())
	require.Equal(t, ResultNotHealed, in.Heal(t.Context()).Result)
	f.Pretends = nil
	for l := range f.Cuts {
		delete(f.Cuts, l)
	}
	healed := in.Heal(t.Context())
	require.Equal(t, ResultHealed, healed.Result)
	require.Contains(t, healed.Reason, "should be open")
}

// Catches bounds that cause false alarms, and bounds that accept an unaffected link or an effect that is off by a
// factor of four.
func TestBinomialBounds(t *testing.T) {
	for _, share := range []float64{0.01, 0.05, 0.1, 0.2, 0.5, 0.9} {
		d := cluster.Degradation{Kind: cluster.Loss, Share: share}
		n := sample(d)
		least, most := bounds(n, share)
		within := 0.0
		for k := least; k <= most; k++ {
			within += binomial(n, k, share)
		}
		require.InDelta(t, 1, within, 3*improbable, "%g of %d", share, n)
		require.Greater(t, least, int(share*float64(n)/20), "far from nothing")
		few := int(share * float64(n) / 4)
		require.Less(t, few, n-1)
		healedUnseen := 0.0
		for k := range few + 1 {
			healedUnseen += binomial(n, k, share)
		}
		require.Less(t, healedUnseen, 1e-6, "a heal that heals nothing is seen")
		if share < 0.2 {
			require.Less(t, most, int(4*share*float64(n)))
		}
		require.NoError(t, checkDegraded(d, cluster.Measurement{Sent: n, Received: n - int(share*float64(n))}))
		require.Error(t, checkDegraded(d, cluster.Measurement{Sent: n, Received: n}))
		require.NoError(t, recovered(d, cluster.Measurement{Sent: n, Received: n}))
		require.Error(t, recovered(d, cluster.Measurement{Sent: n, Received: n - int(share*float64(n))}))
	}
	least, most := bounds(100, 1)
	require.Equal(t, []int{100, 100}, []int{least, most})
}

// Catches packet corruption that could reach the process, because no checksum failed.
func TestDamageMustBeSeenByChecksums(t *testing.T) {
	d := cluster.Degradation{Kind: cluster.Corrupt, Share: 0.1}
	m := cluster.Measurement{Sent: 300, Received: 270, Damaged: 30}
	require.NoError(t, checkDegraded(d, m))
	m.Damaged = 0
	require.ErrorContains(t, checkDegraded(d, m), "only 0 were dropped for their checksums")
}

// Catches a rate limit that has no effect, lets nothing through or is never lifted, and a measurement that is too slow.
func TestLimitsAreSeen(t *testing.T) {
	d := cluster.Degradation{Kind: cluster.Limit, Rate: 100}
	m := cluster.Measurement{Sent: sample(d), Received: 108, Took: time.Second}
	require.NoError(t, checkDegraded(d, m))
	m.Received = m.Sent
	require.ErrorContains(t, checkDegraded(d, m), "expected 100 per second")
	m.Received = 0
	require.ErrorContains(t, checkDegraded(d, m), "none of")
	m.Took, m.Received = 10*time.Second, m.Sent
	require.ErrorContains(t, checkDegraded(d, m), "too few to verify")

	m.Took, m.Received = time.Second, m.Sent*4/5
	require.NoError(t, recovered(d, m), "a busy machine loses datagrams by itself")
	m.Received = 108
	require.ErrorContains(t, recovered(d, m), "were lost")
}

// leaky is a cluster that degrades more links than it should.
type leaky struct{ *fake }

func (l leaky) Degrade(ctx context.Context, links []cluster.Link, d cluster.Degradation) error {
	return l.fake.Degrade(ctx, allLinks(IDs(l)), d)
}

// Catches a degradation that affects other links.
func TestOtherLinksMustBeSpared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for seed := range uint64(10) {
			c := leaky{newFake(5)}
			_, out := named("loss").Install(t.Context(), c, leaders{"n1"}, seeded(seed))
			if len(out.Targets) == 5 {
				continue
			}
			require.Equal(t, ResultIndeterminate, out.Result)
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
			f := newFake(5)
			f.Virtual = true
			_, out := named(c.fault).Install(t.Context(), f, leaders{"n1"}, seeded(seed))
			require.Equal(t, ResultInstalled, out.Result, out.Reason)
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
