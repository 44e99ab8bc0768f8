package reconfig_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/history/membership"
	"coup/internal/judge/proof"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/liveness"
)

func namesOf(actions []nemesis.ScriptAction) (names []string) {
	for _, a := range actions {
		names = append(names, cmp.Or(a.Name, a.Install.Fault))
	}
	return names
}

// requireRestoredBy plays a script, and returns the outcome of its healing.
func (s *memberStore) requireRestoredBy(text string, seed uint64) nemesis.Outcome {
	defer time.Sleep(time.Hour) // let late requests end
	before := nemesis.IDs(s)
	events, violation := s.combine(text, seed)
	healed := events[1].Outcome
	require.NoError(s.t, violation, text)
	require.Equal(s.t, nemesis.ResultHealed, healed.Result, "%s: %s", text, healed.Reason)
	require.Empty(s.t, healed.Reason, text)
	require.ElementsMatch(s.t, before, s.voters(), text)
	require.ElementsMatch(s.t, before, nemesis.IDs(s), text)
	require.True(s.t, s.Whole(), text)
	require.Empty(s.t, proof.Examine(events, proof.Run{Members: before}), text)
	return healed
}

func TestAScriptReplacesANodeInEveryKindOfSystem(t *testing.T) {
	for style := range memberStyles {
		t.Run(style, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newMemberStore(t, 3, style, "", 1)
				s.tick = time.Microsecond
				healed := s.requireRestoredBy("crash follower as victim; expel victim; wipe victim; wait 1s; readmit; wait 1s", 1)
				require.Empty(t, healed.Untested)
				require.NoError(t, healed.Membership.Check())
				actions := healed.Combination.Actions
				require.Equal(t, []string{"kill-node", nemesis.RemoveMember}, namesOf(actions))
				for _, a := range actions {
					require.Equal(t, nemesis.ResultHealed, a.Heal.Result)
					require.GreaterOrEqual(t, a.Heal.Start, a.Install.End+time.Second, "it lasts until the readmission")
				}
			})
		})
	}
}

func TestAMemberIsNeverWiped(t *testing.T) {
	for text, why := range map[string]string{
		"crash n2; wipe n2": "n2 may be a member",
		"expel n2; wipe n2": "n2 has not crashed",
		"crash n2; expel n2; readmit; crash n2; wipe n2":  "n2 may be a member",
		"crash n2+n3; expel n2; wipe n2":                  "n3 does not run",
		"crash n2; expel n2; start n2; crash n2; wipe n2": "n2 may be a member",
		"crash n2; expel n2; wipe n2; crash n3; start n2": "n3 does not run",
		"crash n2; expel n2; expel n3; crash n3; wipe n3": "only a node that is expelled alone",
		"crash n2; expel n2; wipe n2; wipe n2; expel n3":  "only a node that is expelled alone",
		"expel all": "no voter would be left",
		"crash n2; expel n2; wipe n2; isolate n3; readmit": "the nodes are partitioned",
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newMemberStore(t, 3, "linearizable", "", 1)
			s.tick = time.Microsecond
			require.Contains(t, s.requireRestoredBy(text, 1).Untested, why, text)
		})
	}
}

// The minimization of a script plays any part of it. The store asserts that it never loses the disk of a member.
func TestAnyStepsAroundAnExpulsionCanBeHealed(t *testing.T) {
	steps := []string{"crash n2", "crash n3", "start n2", "start all", "expel n2", "expel n2", "expel n3", "wipe n2",
		"wipe n3", "readmit", "isolate n2", "heal", "pause n2", "resume n2", "wait 1s"}
	for style := range memberStyles {
		for seed := range uint64(25) {
			t.Run(fmt.Sprint(style, "/", seed), func(t *testing.T) {
				rng := rand.New(rand.NewPCG(seed, 2))
				var drawn []string
				for range 10 {
					drawn = append(drawn, steps[rng.IntN(len(steps))])
				}
				drawn = slices.Insert(drawn, rng.IntN(3), "expel n2")
				synctest.Test(t, func(t *testing.T) {
					s := newMemberStore(t, 5, style, "", seed)
					s.tick = time.Microsecond
					s.requireRestoredBy(strings.Join(drawn, "; "), seed)
				})
			})
		}
	}
}

func TestTheMembersAreCheckedAgainAfterTheStepsThatFollowAReadmission(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Hour)
		s := newMemberStore(t, 3, "linearizable", "", 1)
		s.tick = time.Microsecond
		time.AfterFunc(5*time.Second, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			delete(s.members, "n2") // as if a late message had repeated the removal
		})
		events, violation := s.combine("expel n2; readmit; at 6s", 1)
		require.ErrorAs(t, violation, new(*membership.Violation))
		require.ErrorAs(t, events[1].Membership.Check(), new(*membership.Violation))
	})
}

func TestTheRemainingVotersMustServeWhileANodeIsExpelled(t *testing.T) {
	for text, untested := range map[string]string{"expel n2; require write": "",
		"crash n2; expel n2; wipe n2; require catch-up": "",
		"expel n2; isolate n3; require write":           "the remaining voters are partitioned"} {
		synctest.Test(t, func(t *testing.T) {
			s := newRoleStore(t, 3, "linearizable", "", 1)
			healed := s.play(text)
			require.Empty(t, s.missed, text)
			require.Equal(t, untested == "", healed.Untested == "", healed.Untested)
			require.Contains(t, healed.Untested, untested)
		})
	}
}

func TestNoReadmissionCuresAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newRoleStore(t, 3, "linearizable", "", 1)
		time.AfterFunc(2*time.Second, func() { s.leaderless.Store(true) })
		faults, err := catalogue.Parse("script=expel n2; wait 30s; readmit")
		require.NoError(t, err)
		active, _ := faults[0].Install(t.Context(), s, s, rand.New(rand.NewPCG(1, 1)))
		finish(t, active)
		require.Equal(t, []liveness.Goal{liveness.Write}, s.missed)
		require.NotContains(t, s.voters(), "n2")
		s.leaderless.Store(false)
		require.Equal(t, nemesis.ResultHealed, active.Heal(t.Context()).Result)
	})
}
