package nemesis

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"coup/cluster"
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
				f := newFake(size)
				view := &fakeLeaders{[]string{"n1"}}
				in, out := leaderChurn.Install(t.Context(), f, view, seeded(seed))
				require.Equal(t, ResultInstalled, out.Result, out.Reason)
				require.Equal(t, []string{"n1"}, out.Targets)
				r, rng := in.(*scriptedFault), seeded(seed)
				for range 20 {
					leader := view.wearers[len(view.wearers)-1]
					var served []string
					for _, id := range IDs(f) {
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
					for _, id := range IDs(f) {
						if slices.ContainsFunc(IDs(f),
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
					require.Equal(t, leaderPollInterval, r.Rest())

					view.wearers = []string{leader, Shuffled(Without(whole, leader), rng)[0]}
					changes := r.changes
					if r.Act(t.Context()); r.changes == changes {
						require.Less(t, r.Rest(), longestLeadership)
						r.Act(t.Context())
					}
					require.Equal(t, changes+1, r.changes)
				}
				healed := in.Heal(t.Context())
				require.Equal(t, ResultHealed, healed.Result, healed.Reason)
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
		f := newFake(3)
		f.Virtual = true
		view := &fakeLeaders{[]string{"n1"}}
		in, out := leaderChurn.Install(t.Context(), f, view, seeded(1))
		require.Equal(t, ResultInstalled, out.Result, out.Reason)
		r := in.(*scriptedFault)
		f.Pretends, view.wearers = []string{lie}, []string{"n2"}
		play(t, in, 2)
		require.Error(t, r.Failure, lie)
		require.Negative(t, r.Rest())
		f.Pretends = nil
		healed := in.Heal(t.Context())
		if lie == "restore" {
			require.Equal(t, ResultNotHealed, healed.Result, "what was said to be restored is cut")
			continue
		}
		require.Equal(t, ResultHealed, healed.Result)
		require.NotEmpty(t, healed.Reason)
	}
}
