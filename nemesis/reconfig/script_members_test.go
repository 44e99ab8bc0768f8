package reconfig_test

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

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
