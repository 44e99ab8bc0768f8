package reconfig_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/reconfig"
)

// A claimingView also reports every node that is not a member as a leader, and last, as if it had the highest term.
type claimingView struct{ *memberStore }

func (v claimingView) Leaders(ctx context.Context) []string {
	leaders := v.memberStore.Leaders(ctx)
	v.mu.Lock()
	defer v.mu.Unlock()
	for id := range v.initial {
		if _, member := v.members[id]; !member {
			leaders = append(leaders, id)
		}
	}
	return leaders
}

// Catches changes that go only to a removed leader that still claims to lead, and never to a voter.
func TestChangesGoPastARemovedNodeThatClaimsToLead(t *testing.T) {
	for _, name := range []string{reconfig.ConcurrentReconfig, "remove-leader", "shrink"} {
		for seed := range uint64(4) {
			synctest.Test(t, func(t *testing.T) {
				s := newMemberStore(t, 5, "linearizable", "", seed)
				s.intercept = func(at string) error {
					s.mu.Lock()
					defer s.mu.Unlock()
					if _, member := s.members[at]; member {
						return nil
					}
					assert.Equal(t, reconfig.ConcurrentReconfig, name, "only a race may overtake the choice of %s", at)
					return errors.New("internal error")
				}
				fault, _ := catalogue.Find(name)
				active, installed := fault.Install(t.Context(), s, claimingView{s}, rand.New(rand.NewPCG(seed, 1)))
				require.Equal(t, nemesis.ResultInstalled, installed.Result, "%s: %s", name, installed.Reason)
				healed := active.Heal(t.Context())
				require.Equal(t, nemesis.ResultHealed, healed.Result, "%s: %s", name, healed.Reason)
			})
		}
	}
}

func TestRestoringGoesPastAFailingLeaderAndSkipsAPausedNode(t *testing.T) {
	for _, name := range []string{reconfig.ConcurrentReconfig, "grow"} {
		for seed := range uint64(4) {
			synctest.Test(t, func(t *testing.T) {
				s := newMemberStore(t, 5, "linearizable", "", seed)
				fault, _ := catalogue.Find(name)
				active, installed := fault.Install(t.Context(), s, s, rand.New(rand.NewPCG(seed, 1)))
				require.Equal(t, nemesis.ResultInstalled, installed.Result, installed.Reason)
				paused := ""
				if name == "grow" { // concurrent-reconfig requires that all nodes run when it ends
					paused = "n2"
					require.NoError(t, s.Do("pause", s.Set(paused, "paused")))
				}
				s.intercept = func(at string) error {
					assert.NotEqual(t, paused, at)
					if slices.Contains(s.Leaders(t.Context()), at) {
						return errors.New("internal error")
					}
					return nil
				}
				healed := active.Heal(t.Context())
				require.Equal(t, nemesis.ResultHealed, healed.Result, "%s: %s", name, healed.Reason)
			})
		}
	}
}
