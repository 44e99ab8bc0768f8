package nemesis_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/nemesis"
	"coup/systems"
)

// A learningStore is a memberStore whose system declares nothing about removed nodes.
type learningStore struct {
	*memberStore
	system *learningSystem
	closed func(node string) bool // such a node does not respond; may be nil
}

type learningSystem struct {
	*systems.Server
	stops *bool
}

func (s learningStore) Software() cluster.Software { return s.system }

func (s learningStore) Ask(ctx context.Context, node string) (nemesis.Standing, error) {
	if s.closed != nil && s.closed(node) {
		return nemesis.Standing{}, errors.New("the engine is closed")
	}
	return s.memberStore.Ask(ctx, node)
}

func (s *learningSystem) RemovalUnknown() bool    { return s.stops == nil }
func (s *learningSystem) LearnRemoval(stops bool) { s.stops = &stops }

func (s *learningSystem) Farewell() string {
	if s.stops != nil && *s.stops {
		return cluster.AnyExit
	}
	return ""
}

// tryMembership returns the steps of a thorough trial, which must leave the cluster as it was.
func tryMembership(t *testing.T, c interface {
	cluster.Cluster
	nemesis.View
}, s *memberStore) (steps []nemesis.TrialStep) {
	require.NoError(t, nemesis.TryMembership(t.Context(), c, c, true, func(step nemesis.TrialStep) {
		steps = append(steps, step)
	}))
	require.Equal(t, s.initial, s.members)
	require.Len(t, c.Nodes(), len(s.initial))
	return steps
}

func TestATrialPassesEachStyleOfMembership(t *testing.T) {
	for style := range memberStyles {
		synctest.Test(t, func(t *testing.T) {
			s := newMemberStore(t, 3, style, "", 1)
			steps := tryMembership(t, s, s)
			for _, step := range steps {
				require.Empty(t, step.Remedy, "%s: %v", style, step)
			}
			require.Equal(t, "rejoin", steps[len(steps)-1].Name, style)
		})
	}
}

func TestATrialNamesWhatToChange(t *testing.T) {
	refuse := func(context.Context, cluster.Node, cluster.Node) error { return systems.Failed(errors.New("no")) }
	for remedy, plant := range map[string]func(*memberStore){
		"client's add-learner":    func(s *memberStore) { s.server.Membership.AddLearner = refuse },
		"client's promote-member": func(s *memberStore) { s.server.Membership.Promote = refuse },
		"each voter's ID": func(s *memberStore) {
			s.server.Membership.List = func(context.Context, cluster.Node) ([]string, []string, error) {
				return []string{"1"}, nil, nil
			}
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newMemberStore(t, 3, "linearizable", "", 1)
			plant(s)
			steps := tryMembership(t, s, s)
			require.Contains(t, steps[len(steps)-1].Remedy, remedy)
		})
	}
}

func TestATrialLearnsWhatARemovedNodeDoes(t *testing.T) {
	readd, _ := nemesis.Find("readd")
	for _, behavior := range []string{"rejoins", "exits", "closes"} {
		synctest.Test(t, func(t *testing.T) {
			s := newMemberStore(t, 3, "linearizable", "", 1)
			c := learningStore{memberStore: s, system: &learningSystem{Server: s.server}}
			var removed sync.Map
			remove := s.server.Membership.Remove
			s.server.Membership.Remove = func(ctx context.Context, at, member cluster.Node) error {
				if _, again := removed.Swap(member.ID, true); !again && behavior == "exits" {
					defer func() { require.NoError(t, s.Kill(ctx, member.ID)) }()
				}
				return remove(ctx, at, member)
			}
			if behavior == "closes" {
				c.closed = func(node string) bool { _, closed := removed.Load(node); return closed }
			}
			require.True(t, nemesis.NeedsTrial(c, []nemesis.Fault{readd}))
			steps := tryMembership(t, c, s)
			require.False(t, slices.ContainsFunc(steps, func(s nemesis.TrialStep) bool { return s.Remedy != "" }), steps)
			require.Equal(t, behavior != "rejoins", nemesis.RuledOut(readd, c), behavior)
			require.False(t, c.system.RemovalUnknown())
		})
	}
}

func TestMembersAreReconfiguredIfOnlyTheLeaderListsThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newMemberStore(t, 3, "stale", "", 1)
		s.listingLag = 0
		s.server.Membership.List = func(ctx context.Context, at cluster.Node) ([]string, []string, error) {
			if !slices.Contains(s.Leaders(ctx), at.ID) {
				return nil, nil, systems.Failed(errors.New("not leader"))
			}
			return s.list(ctx, at)
		}
		fault, _ := nemesis.Find(nemesis.ConcurrentReconfig)
		installed, outcome := fault.Install(t.Context(), s, s, rand.New(rand.NewPCG(1, 1)))
		require.Equal(t, nemesis.ResultInstalled, outcome.Result, outcome.Reason)
		healed := installed.Heal(t.Context())
		require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
		require.NoError(t, outcome.Membership.Append(healed.Membership).Check())
	})
}
