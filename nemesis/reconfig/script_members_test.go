package reconfig_test

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/history/membership"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/liveness"
)

// finish lets an active script take all of its steps.
func finish(t *testing.T, active nemesis.Installed) {
	for periodic := active.(nemesis.Periodic); periodic.Rest() >= 0; periodic.Act(t.Context()) {
		time.Sleep(periodic.Rest())
	}
}

// play plays a script to its end, and heals what it has left.
func (s *roleStore) play(text string) nemesis.Outcome {
	faults, err := catalogue.Parse("script=" + text)
	require.NoError(s.t, err)
	active, installed := faults[0].Install(s.t.Context(), s, s, rand.New(rand.NewPCG(1, 1)))
	require.Equal(s.t, nemesis.ResultInstalled, installed.Result, installed.Reason)
	finish(s.t, active)
	healed := active.Heal(s.t.Context())
	require.Equal(s.t, nemesis.ResultHealed, healed.Result, healed.Reason)
	return healed
}

func TestTheMembersAreRestoredAfterAScript(t *testing.T) {
	for _, text := range []string{"remove n2; require catch-up; add n2", "remove n2; require write"} {
		synctest.Test(t, func(t *testing.T) {
			s := newRoleStore(t, 3, "joint", "", 1)
			s.listingLag = 0
			healed := s.play(text)
			require.Empty(t, healed.Untested)
			require.Empty(t, s.missed)
			removal := healed.Combination.Actions[0].Install
			require.Equal(t, nemesis.ResultInstalled, removal.Result)
			require.Equal(t, []string{"n1", "n3"}, removal.Members.Voters)
			require.ElementsMatch(t, nemesis.IDs(s), slices.Collect(maps.Keys(s.members)))
		})
	}
}

// Two of three nodes run, but one of them is no longer a member.
func TestAScriptRequiresNothingOfAMajorityThatNeedsARemovedNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newRoleStore(t, 3, "joint", "", 1)
		s.listingLag = 0
		healed := s.play("remove n2; require write; isolate n3; require write")
		require.Contains(t, healed.Untested, "no majority was connected")
		require.Equal(t, []liveness.Goal(nil), s.missed)
	})
}

func TestATransferIsInTheMembershipHistory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newRoleStore(t, 5, "joint", "", 1)
		require.Nil(t, s.play("transfer to n2; wait 1s").Membership, "no listing could be checked")
		var sent []string
		for _, r := range s.play("transfer to n3; wait 1s; remove n5; transfer to n4; wait 1s").Membership.Requests {
			if r.Op != membership.List {
				sent = append(sent, r.Title())
			}
		}
		want := []string{"transfer to n3 at n2", "remove n5 at n3", "transfer to n4 at n3", "add n5 at n4"}
		require.Equal(t, want, sent)
	})
}

// Catches requests that wait for each other, and a race that cannot reach a leader without a quorum.
func TestARaceSendsItsChangesAtOnceEvenToAPartitionedLeader(t *testing.T) {
	const atIsolated = "isolate n1; race changes of n4+n5; after 200ms: crash n1; heal; wait 5s; start n1"
	for text, bug := range map[string]string{"start spare node as new; race changes of new+n2": "", atIsolated: "",
		atIsolated + "; wait 1s": "acknowledges too early"} {
		synctest.Test(t, func(t *testing.T) {
			s := newRoleStore(t, 5, "linearizable", "", 1)
			s.bug = bug
			h := s.play(text).Membership
			require.Equal(t, bug != "", h.Check() != nil, text)
			if bug == "" {
				require.Positive(t, h.Stats().Overlapping, text)
				require.ElementsMatch(t, []string{"n1", "n2", "n3", "n4", "n5"}, s.voters(), text)
			}
		})
	}
}

// Catches a playing that counts as tested for its other steps, although its race did not happen.
func TestARaceThatDoesNotHappenIsUntested(t *testing.T) {
	for _, c := range []struct{ text, bug, why string }{
		{"pause n3; resume n3; race changes of n2+n3", "", "fewer than two"},
		{"crash n1; race changes of n2", "", "is not running"},
		{"start spare node as new; race changes of new+n2", "fails", "all of which the leader refused"},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newRoleStore(t, 3, "linearizable", "", 1)
			s.bug = c.bug
			require.Contains(t, s.play(c.text).Untested, c.why)
		})
	}
}

func TestARaceIsProvenAlthoughListingsLag(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newRoleStore(t, 5, "stale", "", 1)
		healed := s.play("race changes of n4+n5")
		require.Empty(t, healed.Untested)
		for _, a := range healed.Combination.Actions {
			require.Equal(t, nemesis.ResultInstalled, a.Install.Result)
		}
	})
}
