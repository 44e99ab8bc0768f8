package reconfig_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/internal/judge/proof"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/liveness"
	"coup/nemesis/player"
	"coup/systems"
)

// changeRoles plays random scripts of change-roles until one misses a goal or is not healed, and returns their events.
func (s *sharingStore) changeRoles(seed uint64, scripts int) (events []nemesis.Event) {
	for i := 0; i < scripts && len(s.missed) == 0; i++ {
		e := nemesis.Event{ID: i + 1, Fault: player.ChangeRoles, Phase: nemesis.Install, Start: s.Watch().Now}
		e.End = e.Start
		var active nemesis.Installed
		active, e.Outcome = s.install(e.Fault, 1000*seed+uint64(i))
		events = append(events, e)
		finish(s.t, active)
		time.Sleep(time.Millisecond) // requests at the same virtual instant would count as concurrent
		e.Phase, e.Start = nemesis.Heal, s.Watch().Now
		e.Outcome = active.Heal(s.t.Context())
		e.End = s.Watch().Now
		if events = append(events, e); e.Result != nemesis.ResultHealed {
			break
		}
	}
	time.Sleep(time.Hour)
	return events
}

func TestChangeRolesPassesACorrectSystem(t *testing.T) {
	for _, style := range []string{"joint", "stale", "added first", "stops"} {
		for seed := range uint64(3) {
			t.Run(fmt.Sprint(style, "/", seed), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					s := &sharingStore{roleStore: newRoleStore(t, 3+int(seed), style, "", seed)}
					s.listingLag = 0
					before := nemesis.IDs(s)
					events := s.changeRoles(seed, 15)
					for i := 1; i < len(events); i += 2 {
						healed, played := events[i], events[i-1].Combination.Script
						require.Equal(t, nemesis.ResultHealed, healed.Result, "%s: %s", healed.Reason, played)
						require.Empty(t, healed.Reason, played)
						if healed.Membership != nil {
							require.NoError(t, healed.Membership.Check(), played)
						}
					}
					require.Empty(t, s.missed, events[len(events)-1].Combination.Script)
					require.True(t, s.Whole())
					require.ElementsMatch(t, before, nemesis.IDs(s))
					require.ElementsMatch(t, before, slices.Collect(maps.Keys(s.members)))
					require.Empty(t, proof.Examine(events, proof.Run{Members: before}))
				})
			})
		}
	}
}

func TestChangeRolesFindsBugsThatHealingCures(t *testing.T) {
	for defect, goal := range map[string]liveness.Goal{learnerIgnoresVotes: liveness.Write,
		failedTransferHangs: liveness.Write, learnersLag: liveness.CatchUp, needsEveryVoter: liveness.Change,
		oldAddressKept: liveness.CatchUp, slowLeaderHangs: liveness.Write, oldTermCannotVote: liveness.Write,
		campaignerLags: liveness.CatchUp} {
		t.Run(defect, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &sharingStore{roleStore: newRoleStore(t, 3, "joint", defect, 1)}
				s.changeRoles(1, 200)
				require.Equal(t, []liveness.Goal{goal}, s.missed)
			})
		})
	}
}

// Catches a failure of the leader that cures it before a change is required.
func TestChangeRolesFindsALeaderThatARepeatedChangeHasBlocked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &sharingStore{roleStore: newRoleStore(t, 3, "joint", repeatBlocksChanges, 1)}
		s.server.Membership.Move = nil
		events := s.changeRoles(1, 100)
		require.True(t, s.affected[s.leader])
		require.True(t, events[len(events)-1].Combination.Unrestored || slices.Contains(s.missed, liveness.Change))
	})
}

func TestAPassSaysOnceThatLearnersDidNotHaveToCatchUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &sharingStore{roleStore: newRoleStore(t, 3, "joint", learnersGetNothing, 1)}
		events := slices.DeleteFunc(s.changeRoles(1, 10), func(e nemesis.Event) bool { return e.LaggingLearners == "" })
		require.Empty(t, s.missed)
		require.Len(t, events, 1)
		require.Contains(t, events[0].LaggingLearners, "has applied")
	})
}

func TestAScriptOfAFewLinesNeedsTheVoteOfAPromotedLearner(t *testing.T) {
	const steps = "add spare learner as x; isolate x; promote x; require write; isolate leader; heal x; require write"
	for defect, missed := range map[string][]liveness.Goal{"": nil, learnerIgnoresVotes: {liveness.Write}} {
		synctest.Test(t, func(t *testing.T) {
			s := newRoleStore(t, 3, "joint", defect, 1)
			healed := s.play(steps)
			require.Empty(t, healed.Untested)
			require.Equal(t, missed, s.missed)
			promotion := healed.Combination.Actions[2]
			require.Equal(t, nemesis.PromoteMember, promotion.Name)
			require.Equal(t, []string{"n1", "n2", "n3", "n4"}, promotion.Install.Members.Voters)
			require.Equal(t, []string{"n1", "n2", "n3"}, nemesis.IDs(s))
		})
	}
}

func TestAScriptCanDeposeALeaderDuringATransfer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newRoleStore(t, 5, "joint", transferOutlivesLeader, 1)
		s.play("crash n2; transfer to n2; isolate n1; wait until leader other than n1; heal; transfer to n1; require write")
		require.Equal(t, []liveness.Goal{liveness.Write}, s.missed)
	})
}

// Catches a harness error for a system that refuses to promote a learner because that one lags forever.
func TestAMemberThatCannotBePromotedAgainMustCatchUp(t *testing.T) {
	for defect, missed := range map[string][]liveness.Goal{"": nil, learnersLag: {liveness.CatchUp}} {
		synctest.Test(t, func(t *testing.T) {
			s := newRoleStore(t, 3, "joint", defect, 1)
			s.server.Membership.Promote = func(context.Context, cluster.Node, cluster.Node) error {
				return systems.Failed(errors.New("the learner is not ready"))
			}
			faults, err := catalogue.Parse("script=add spare learner; demote n2")
			require.NoError(t, err)
			active, _ := faults[0].Install(t.Context(), s, s, rand.New(rand.NewPCG(1, 1)))
			finish(t, active)
			require.True(t, active.Heal(t.Context()).Combination.Unrestored)
			require.Equal(t, missed, s.missed)
		})
	}
}

// Catches a requirement that skips a demoted node because no learner has caught up yet.
func TestTheFirstLearnerThatLagsAfterADemotionIsADoubt(t *testing.T) {
	for defect, lags := range map[string]bool{"": false, learnersLag: true} {
		synctest.Test(t, func(t *testing.T) {
			healed := newRoleStore(t, 3, "joint", defect, 1).play("demote n2; require catch-up")
			require.Equal(t, lags, healed.LaggingLearners != "")
		})
	}
}

func TestATransferThatIsNotSentTestsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		healed := newRoleStore(t, 3, "joint", "", 1).play("add spare learner as x; transfer to x")
		require.Contains(t, healed.Untested, "could not transfer to n4")
	})
}

func TestAFollowerIsAVoterIfPossible(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newRoleStore(t, 3, "joint", "", 1)
		healed := s.play("start spare node; choose n2+n3 as named; pause follower")
		require.NotEqual(t, []string{"n4"}, healed.Combination.Actions[1].Install.Targets)
	})
}

// replay plays the given steps as a script that change-roles has generated.
func (s *roleStore) replay(steps string) nemesis.Outcome {
	fault, _ := catalogue.Find(player.ChangeRoles)
	fault = catalogue.AsRecorded(fault, nemesis.Planned{Script: steps})
	active, _ := fault.Install(s.t.Context(), s, s, rand.New(rand.NewPCG(1, 1)))
	finish(s.t, active)
	return active.Heal(s.t.Context())
}

func TestAPreparationAloneDoesNotTestChangeRoles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newRoleStore(t, 3, "joint", "", 1)
		require.NotEmpty(t, s.replay("add spare learner; isolate follower; require write").Untested)
		require.Empty(t, s.replay("add spare learner as x; promote x; require write").Untested)
	})
}

func TestNoGeneratedStepCuresALeaderThatLeavesAChangeUnanswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newRoleStore(t, 3, "joint", repeatBlocksChanges, 1)
		healed := s.replay("add spare learner as x; promote x; promote x; demote x; require write; isolate leader; " +
			"require write")
		require.NotContains(t, healed.Combination.Script, "isolate")
		require.True(t, healed.Combination.Unrestored)
	})
}

func TestNoScriptOustsAMajorityOfTheVoters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newRoleStore(t, 3, "joint", "", 1)
		healed := s.play("demote n2; remove n3; require catch-up")
		require.Contains(t, healed.Untested, `"remove n3", because too few voters would be left`)
		require.Empty(t, s.missed)
	})
}

func TestAStepNeedsItsRequest(t *testing.T) {
	for steps, want := range map[string]string{
		"add spare learner":                        "a system with learners",
		"demote follower":                          "can demote a voter",
		"start spare node as x; replace n1 with x": "can replace a voter",
	} {
		faults, err := catalogue.Parse("script=" + steps)
		require.NoError(t, err)
		require.ErrorContains(t, faults[0].Check(newMemberStore(t, 3, "stale", "", 1)), want)
	}
}
