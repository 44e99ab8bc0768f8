package catalogue_test

import (
	"context"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/internal/testing/fakecluster"
	"coup/internal/testing/faulttest"
	"coup/nemesis"
)

// fakeLeaders is a View in which the test chooses the leader.
type fakeLeaders struct{ wearers []string }

func (c *fakeLeaders) Leaders(context.Context) []string { return c.wearers }

// Catches a new leader that is not fully isolated, earlier leaders that are never reconnected, remaining nodes that do
// not form a connected majority, and links that stay cut.
func TestChurnPartitionsEachLeader(t *testing.T) {
	for _, size := range []int{3, 4, 5, 7} {
		heirs, most := map[bool]int{}, 0
		for seed := range uint64(20) {
			synctest.Test(t, func(t *testing.T) {
				f := fakecluster.New(size)
				view := &fakeLeaders{[]string{"n1"}}
				in, out := faulttest.Find("leader-churn").Install(t.Context(), f, view, faulttest.Rand(seed))
				require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
				require.Equal(t, []string{"n1"}, out.Targets)
				r, rng := in.(nemesis.Periodic), faulttest.Rand(seed)
				for range 20 {
					leader := view.wearers[len(view.wearers)-1]
					var served []string
					for _, id := range nemesis.IDs(f) {
						if !f.Cuts[cluster.Link{From: id, To: leader}] && id != leader {
							t.Fatalf("%s is cut off, and hears %s", leader, id)
						}
						if id != leader && !f.Cuts[cluster.Link{From: leader, To: id}] {
							served = append(served, id)
						}
					}
					require.LessOrEqual(t, len(served), 1)
					heirs[len(served) == 1]++
					var whole []string
					for _, id := range nemesis.IDs(f) {
						if slices.ContainsFunc(nemesis.IDs(f),
							func(from string) bool { return from != id && !f.Cuts[cluster.Link{From: from, To: id}] }) {
							whole = append(whole, id)
						}
					}
					require.Greater(t, 2*len(whole), size, "a majority is left")
					for _, a := range whole {
						for _, b := range whole {
							require.False(t, f.Cuts[cluster.Link{From: a, To: b}], "%s hears %s", b, a)
						}
					}
					most = max(most, size-len(whole))

					// Without a new leader nothing happens.
					before := len(f.Cuts)
					r.Act(t.Context())
					require.Len(t, f.Cuts, before)
					require.Equal(t, nemesis.LeaderPollInterval, r.Rest())

					view.wearers = []string{leader, nemesis.Shuffled(nemesis.Without(whole, leader), rng)[0]}
					cuts := maps.Clone(f.Cuts)
					if r.Act(t.Context()); maps.Equal(cuts, f.Cuts) {
						require.Less(t, r.Rest(), 500*time.Millisecond)
						r.Act(t.Context())
					}
					require.NotEqual(t, cuts, f.Cuts)
				}
				healed := in.Heal(t.Context())
				require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
				require.Equal(t, 20, healed.Changes)
				require.True(t, f.Whole())
				require.Negative(t, r.Rest(), "nothing is cut after healing")
			})
		}
		require.Len(t, heirs, 2, "some are still heard by somebody, and some are not")
		require.Equal(t, (size-1)/2, most, "cut off at a time")
	}
}

// Catches a cut or a restore that had no effect but counts as done.
func TestChurnReportsALeaderThatStays(t *testing.T) {
	for _, lie := range []string{"cut", "restore"} {
		f := fakecluster.New(3)
		f.Virtual = true
		view := &fakeLeaders{[]string{"n1"}}
		in, out := faulttest.Find("leader-churn").Install(t.Context(), f, view, faulttest.Rand(1))
		require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
		r := in.(nemesis.Periodic)
		f.Pretends, view.wearers = []string{lie}, []string{"n2"}
		faulttest.Play(t, in, 2)
		require.Negative(t, r.Rest(), "only a failed step ends the churn: %s", lie)
		f.Pretends = nil
		healed := in.Heal(t.Context())
		if lie == "restore" {
			require.Equal(t, nemesis.ResultNotHealed, healed.Result, "what was said to be restored is cut")
			continue
		}
		require.Equal(t, nemesis.ResultHealed, healed.Result)
		require.NotEmpty(t, healed.Reason)
	}
}

// Catches a swizzle that does not cut nodes off one by one, reconnects them in the same order, or leaves links cut.
func TestSwizzleCutsAndRestoresOneByOne(t *testing.T) {
	for seed := range uint64(30) {
		synctest.Test(t, func(t *testing.T) {
			f := fakecluster.New(3 + int(seed%5))
			in, out := faulttest.Find("swizzle").Install(t.Context(), f, faulttest.Leaders{"n1"}, faulttest.Rand(seed))
			require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
			for staged := in.(nemesis.Periodic); staged.Rest() >= 0; staged.Act(t.Context()) {
				require.GreaterOrEqual(t, staged.Rest(), 50*time.Millisecond)
				require.Less(t, staged.Rest(), 300*time.Millisecond)
				time.Sleep(staged.Rest())
			}
			require.True(t, f.Whole())
			parts := in.Heal(t.Context()).Parts
			require.Len(t, parts, len(out.Targets))
			for _, part := range parts {
				require.Subset(t, out.Targets, part.Install.Targets)
				require.ElementsMatch(t, nemesis.IsolatingLinks(nemesis.IDs(f), part.Install.Targets), part.Install.Links)
				require.Greater(t, part.Heal.Start, parts[len(parts)-1].Install.End)
			}
			require.False(t, slices.IsSortedFunc(parts,
				func(a, b nemesis.ScriptAction) int { return int(a.Heal.Start - b.Heal.Start) }))
		})
	}
}
