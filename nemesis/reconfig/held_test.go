package reconfig_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/history/membership"
	"coup/internal/judge"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/reconfig"
)

// hold injects a fault, lets it act a few times, and heals it. If it was skipped, last is the outcome of that.
func (s *memberStore) hold(name string, seed uint64) (installed, last nemesis.Outcome) {
	defer time.Sleep(time.Hour) // let late requests end
	fault, _ := catalogue.Find(name)
	active, installed := fault.Install(s.t.Context(), s, s, rand.New(rand.NewPCG(seed, 1)))
	if active == nil {
		return installed, installed
	}
	for range 3 {
		if periodic, repeats := active.(nemesis.Periodic); repeats && periodic.Rest() >= 0 {
			periodic.Act(s.t.Context())
		}
	}
	return installed, active.Heal(s.t.Context())
}

// requireRestored holds a fault in a correct store, and returns its requests.
func (s *memberStore) requireRestored(name string, seed uint64) *membership.History {
	before := nemesis.IDs(s)
	installed, healed := s.hold(name, seed)
	require.Equal(s.t, nemesis.ResultInstalled, installed.Result, installed.Reason)
	require.Equal(s.t, nemesis.ResultHealed, healed.Result, healed.Reason)
	require.Empty(s.t, healed.Reason)
	require.Empty(s.t, healed.DroppedChanges)
	require.ElementsMatch(s.t, before, s.voters())
	require.ElementsMatch(s.t, before, nemesis.IDs(s))
	require.False(s.t, judge.Installed(nemesis.Event{Fault: name, Outcome: installed}).Unclear, "it would excuse more")
	return healed.Membership
}

func TestEveryRequestOfAHeldChangeIsChecked(t *testing.T) {
	for _, name := range append(nemesis.Names(reconfig.Changes), "replace", "readd") {
		fault, _ := catalogue.Find(name)
		for style := range memberStyles {
			for seed := range uint64(3) {
				t.Run(fmt.Sprint(fault.Name, "/", style, "/", seed), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						s := newMemberStore(t, 3+int(seed), style, "", seed)
						if fault.Check(s) != nil {
							return
						}
						received := 0
						s.intercept = func(string) error {
							received++
							return nil
						}
						h := s.requireRestored(fault.Name, seed)
						require.NoError(t, h.Check())
						unsent := func(r membership.Request) bool {
							return r.Op == membership.List || r.Op == membership.Join || r.Continued
						}
						require.Len(t, slices.DeleteFunc(slices.Clone(h.Requests), unsent), received)
					})
				})
			}
		}
	}
}

// Catches a wait for a listing that needs the vote of a node which is started only once it is listed.
func TestTheSecondVoterStartsWithoutAListing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		require.NoError(t, newMemberStore(t, 1, "added first", "", 1).requireRestored("grow", 1).Check())
	})
}

// With --overlap, another fault may keep a voter from learning of a change.
func TestAHeldChangeNeedsOnlyAMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newMemberStore(t, 5, "stale", "", 1)
		s.listingLag = 0
		original := nemesis.IDs(s)
		s.server.Membership.List = func(ctx context.Context, at cluster.Node) (voters, learners []string, err error) {
			if at.ID == "n2" {
				return original, nil, nil
			}
			return s.list(ctx, at)
		}
		require.NoError(t, s.requireRestored("grow", 1).Check())
	})
}

// Catches a healing that believes the removed nodes, which still agree with each other on the original members.
func TestRemovedNodesCannotConfirmTheMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newMemberStore(t, 3, "stale", "", 1)
		s.listingLag = 0
		original := nemesis.IDs(s)
		s.server.Membership.List = func(ctx context.Context, at cluster.Node) (voters, learners []string, err error) {
			if !slices.Contains(s.voters(), at.ID) {
				return original, nil, nil
			}
			return s.list(ctx, at)
		}
		scene := &nemesis.Scene{Cluster: s, View: s, Leader: "n1", Rand: rand.New(rand.NewPCG(1, 1))}
		active, installed := reconfig.Reform(t.Context(), scene, func([]string, string, nemesis.Rand) reconfig.Change {
			return reconfig.Change{Remove: []string{"n2", "n3"}}
		})
		require.Equal(t, nemesis.ResultInstalled, installed.Result, installed.Reason)
		require.NoError(t, s.Kill(t.Context(), "n1"))
		require.Equal(t, nemesis.ResultNotHealed, active.Heal(t.Context()).Result)
	})
}

// Catches a node that keeps its disk, because a majority still listed it just after its removal was acknowledged.
func TestANodeThatStopsIsWipedAfterASlowRemoval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Hour)
		s := newMemberStore(t, 5, "joins", "", 1)
		s.listingLag, s.tick = 0, time.Microsecond
		api := s.server.Membership
		remove := api.Remove
		api.Remove = func(ctx context.Context, at, member cluster.Node) error {
			time.AfterFunc(3*time.Second, func() { _ = remove(context.WithoutCancel(ctx), at, member) })
			return nil
		}
		api.List = func(ctx context.Context, at cluster.Node) (voters, learners []string, err error) {
			if at.ID == "n5" {
				return nil, nil, context.DeadlineExceeded
			}
			return s.list(ctx, at)
		}
		scene := &nemesis.Scene{Cluster: s, View: s, Leader: "n1", Rand: rand.New(rand.NewPCG(1, 1))}
		_, installed := reconfig.Reform(t.Context(), scene, func([]string, string, nemesis.Rand) reconfig.Change {
			return reconfig.Change{Remove: []string{"n2"}}
		})
		require.Equal(t, nemesis.ResultInstalled, installed.Result, installed.Reason)
		require.NotContains(t, nemesis.IDs(s), "n2")
	})
}
