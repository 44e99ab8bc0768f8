package reconfig_test

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/cluster"
	"coup/history/membership"
	"coup/internal/judge/proof"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/player"
)

// A watchedStore is a memberStore that a script can observe. Clients write at every node that the leader reaches.
type watchedStore struct {
	*memberStore
	writes int
}

func (s *watchedStore) Watch() nemesis.Watch {
	w, leaders := nemesis.Watch{Now: time.Since(s.began)}, s.Leaders(s.t.Context())
	nodes := nemesis.IDs(s)
	s.Mu.Lock()
	defer s.Mu.Unlock()
	for _, id := range nodes {
		n := nemesis.WatchedNode{ID: id, Asked: w.Now, Responded: true, Role: "candidate"}
		if leaders != nil && !s.Cuts[cluster.Link{From: leaders[0], To: id}] && s.Processes[id].State == "running" {
			s.writes++
			n.Role, n.Leader, n.Wrote, n.Served = nemesis.RoleFollower, leaders[0], w.Now, w.Now
		}
		if slices.Contains(leaders, id) {
			n.Role = nemesis.RoleLeader
		}
		w.Nodes = append(w.Nodes, n)
	}
	w.Writes = s.writes
	return w
}

// combine plays a script to its end, and returns its events and the violation that it has found by itself.
func (s *memberStore) combine(text string, seed uint64) (events []nemesis.Event, violation error) {
	faults, err := catalogue.Parse("script=" + text)
	require.NoError(s.t, err)
	view := &watchedStore{memberStore: s}
	active, installed := faults[0].Install(s.t.Context(), s, view, rand.New(rand.NewPCG(seed, 1)))
	require.NotNil(s.t, active, installed.Reason)
	for periodic := active.(nemesis.Periodic); periodic.Rest() >= 0; periodic.Act(s.t.Context()) {
		time.Sleep(periodic.Rest())
	}
	time.Sleep(time.Millisecond) // requests at the same virtual instant would count as concurrent
	return []nemesis.Event{
		{ID: 1, Fault: player.ScriptFault, Phase: nemesis.Install, Outcome: installed},
		{ID: 1, Fault: player.ScriptFault, Phase: nemesis.Heal, Outcome: active.Heal(s.t.Context()),
			End: time.Since(view.began)},
	}, active.(interface{ Violation() error }).Violation()
}

// removalAndRestart lets a node restart while another is removed.
const removalAndRestart = "choose follower as victim; remove follower; wait 500ms; crash victim; start victim; wait 1s"

func TestAScriptRemovesAMemberAndAddsItAgain(t *testing.T) {
	for _, set := range []string{removalAndRestart, removalAndRestart + "; isolate all; wait 2s",
		"isolate follower; " + removalAndRestart, "remove leader as old; after 1s: add old"} {
		for seed := range uint64(12) {
			synctest.Test(t, func(t *testing.T) {
				s := newMemberStore(t, 4+int(seed%3), "linearizable", "", seed)
				events, violation := s.combine(set, seed)
				healed := events[1].Outcome
				require.NoError(t, violation)
				require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
				removal := removalIn(healed)
				require.Equal(t, nemesis.ResultInstalled, removal.Install.Result, "%s, seed %d", set, seed)
				require.NoError(t, healed.Membership.Check())
				require.ElementsMatch(t, nemesis.IDs(s), slices.Collect(maps.Keys(s.members)))
				require.True(t, s.Whole())

				run := proof.Run{Members: nemesis.IDs(s)}
				require.Empty(t, proof.Examine(events, run))
				removal.Install.Members.Voters = run.Members
				require.NotEmpty(t, proof.Examine(events, run), "the member is still listed")
			})
		}
	}
}

func removalIn(healed nemesis.Outcome) nemesis.ScriptAction {
	all := healed.Combination.Actions
	return all[slices.IndexFunc(all, func(a nemesis.ScriptAction) bool { return a.Name == nemesis.RemoveMember })]
}

func TestAScriptFindsMembersThatARestartBringsBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newMemberStore(t, 5, "linearizable", "takes the members from its flags", 1)
		events, violation := s.combine(removalAndRestart, 1)
		require.ErrorAs(t, violation, new(*membership.Violation))
		require.ErrorAs(t, events[1].Membership.Check(), new(*membership.Violation))
	})
}

// Catches a harness error for a system that never finishes the addition.
func TestAScriptRecordsTheAdditionsThatNeverFinish(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newMemberStore(t, 5, "stale", "", 1)
		s.listingLag = 0
		s.server.Membership.Add = func(context.Context, cluster.Node, cluster.Node) error { return errors.New("timeout") }
		events, _ := s.combine(removalAndRestart, 1)
		require.Equal(t, nemesis.ResultNotHealed, events[1].Result)
		require.True(t, events[1].Combination.Unrestored)
		failed := slices.DeleteFunc(events[1].Membership.Requests, func(r membership.Request) bool {
			return r.Result == membership.OK
		})
		require.Greater(t, failed[len(failed)-1].Return-failed[0].Invoke, checker.MaxGap, "in virtual time")
		for _, r := range failed {
			require.Equal(t, membership.Add, r.Op)
			require.Zero(t, r.Client)
		}
	})
}

func TestTheRequestsOfAScriptAreCheckedEvenIfListingsMayBeStale(t *testing.T) {
	for bug, violates := range map[string]bool{"": false, "refuses what it does": true} {
		synctest.Test(t, func(t *testing.T) {
			s := newMemberStore(t, 5, "stale", bug, 1)
			s.listingLag = 0
			events, _ := s.combine(removalAndRestart, 1)
			require.Equal(t, nemesis.ResultHealed, events[1].Result, events[1].Reason)
			require.Equal(t, violates, errors.As(events[1].Membership.Check(), new(*membership.Violation)))
			require.Len(t, s.members, 5)
		})
	}
}

// The run judges a node that lags or has exited. That must not become a membership change that never finishes.
func TestAMajorityIsEnoughToRestoreTheMembersAfterAScript(t *testing.T) {
	for _, style := range []string{"stale", "linearizable"} {
		synctest.Test(t, func(t *testing.T) {
			s := newMemberStore(t, 5, style, "", 1)
			s.listingLag = 0
			list := s.server.Membership.List
			s.server.Membership.List = func(ctx context.Context, at cluster.Node) ([]string, []string, error) {
				if at.ID == "n5" {
					return nil, nil, errors.New("connection refused")
				}
				return list(ctx, at)
			}
			require.NoError(t, s.Kill(t.Context(), "n5"))
			events, _ := s.combine("remove n2; wait 1s", 1)
			require.Equal(t, nemesis.ResultHealed, events[1].Result, events[1].Reason)
			require.Len(t, s.members, 5)
			require.Equal(t, "dead", s.Processes["n5"].State)
		})
	}
}

// Catches a removal that takes effect after the members count as restored, and a wait for one that is known to be done.
func TestHealingAScriptWaitsOnlyForAnUndecidedRemoval(t *testing.T) {
	for _, delay := range []time.Duration{0, 14 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			s := newMemberStore(t, 5, "linearizable", "", 1)
			remove := s.server.Membership.Remove
			s.server.Membership.Remove = func(_ context.Context, at, member cluster.Node) error {
				time.AfterFunc(delay, func() { _ = remove(t.Context(), at, member) })
				return errors.New("the request timed out")
			}
			events, _ := s.combine("remove n2; wait 10s", 1)
			require.Equal(t, nemesis.ResultHealed, events[1].Result, events[1].Reason)
			require.Equal(t, delay > 0, events[1].End > 14*time.Second, "in virtual time")
			time.Sleep(time.Minute)
			require.Len(t, s.members, 5)
		})
	}
}

func TestARefusedRemovalTestsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		events, _ := newMemberStore(t, 5, "linearizable", "fails", 1).combine(removalAndRestart, 1)
		require.Equal(t, nemesis.ResultHealed, events[1].Result, events[1].Reason)
		require.Contains(t, events[1].Untested, "which the leader refused")
	})
}

func TestARefusedRemovalThatTakesEffectIsFoundAndUndone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newMemberStore(t, 5, "linearizable", "refuses what it does", 1)
		_, violation := s.combine(removalAndRestart, 1)
		require.ErrorAs(t, violation, new(*membership.Violation))
		require.Len(t, s.members, 5)
	})
}

func TestAScriptWaitsForAListingThatLags(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newMemberStore(t, 5, "stale", "", 1)
		s.listingLag = time.Second
		events, _ := s.combine(removalAndRestart, 1)
		require.Equal(t, nemesis.ResultHealed, events[1].Result, events[1].Reason)
		require.Equal(t, nemesis.ResultInstalled, removalIn(events[1].Outcome).Install.Result)
	})
}

func TestOnlyMembersThatCanRejoinAreRemovedByAScript(t *testing.T) {
	faults, err := catalogue.Parse("script=remove follower")
	require.NoError(t, err)
	for style := range memberStyles {
		err := faults[0].Check(newMemberStore(t, 3, style, "", 1))
		require.Equal(t, style == "linearizable" || style == "stale" || style == "joint", err == nil, style)
	}
}
