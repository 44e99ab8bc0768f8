package reconfig_test

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/reconfig"
	"coup/systems"
)

// A learningStore is a memberStore whose system declares nothing about removed nodes.
type learningStore struct {
	*memberStore
	system *learningSystem
	closed func(node string) bool // such a node does not respond; may be nil
	exited func(node string) bool // such a node has exited, even if it was restarted since; may be nil
}

type learningSystem struct {
	*systems.Server
	result atomic.Pointer[reconfig.RemovalResult]
}

func (s learningStore) Software() cluster.Software { return s.system }

func (s learningStore) Ask(ctx context.Context, node string) (nemesis.Standing, error) {
	if s.closed != nil && s.closed(node) {
		return nemesis.Standing{}, errors.New("the engine is closed")
	}
	return s.memberStore.Ask(ctx, node)
}

func (s learningStore) ExpectedDeath(node string) *cluster.Death {
	if s.exited == nil || !s.exited(node) {
		return nil
	}
	return &cluster.Death{Node: node}
}

func (s *learningSystem) RemovalUnknown() bool                  { return s.result.Load() == nil }
func (s *learningSystem) LearnRemoval(r reconfig.RemovalResult) { s.result.CompareAndSwap(nil, &r) }

func (s *learningSystem) LearnedRemoval() reconfig.RemovalResult {
	return *cmp.Or(s.result.Load(), new(reconfig.RemovalResult))
}

func (s *learningSystem) Farewell() string {
	if s.LearnedRemoval().Stops {
		return cluster.AnyExit
	}
	return ""
}

// tryMembership returns the steps of a thorough trial, which must leave the cluster as it was.
func tryMembership(t *testing.T, c interface {
	cluster.Cluster
	nemesis.View
}, s *memberStore) (steps []reconfig.TrialStep) {
	require.NoError(t, reconfig.TryMembership(t.Context(), c, c, true, func(step reconfig.TrialStep) {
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
			require.Equal(t, "rejoin", steps[len(steps)-2].Name, style)
			require.Equal(t, "n1 has rejoined with an empty disk", steps[len(steps)-1].Detail, style)
		})
	}
}

// A wipingStore counts how often n1 is wiped. If forms is set, n1 then leads a cluster until it is added.
type wipingStore struct {
	*memberStore
	wipes *atomic.Int32
	forms bool
}

func (s wipingStore) Remove(ctx context.Context, id string, wipe bool) error {
	if id == "n1" {
		s.wipes.Add(1)
	}
	return s.memberStore.Remove(ctx, id, wipe)
}

func (s wipingStore) alone(node string) bool {
	return s.forms && node == "n1" && s.wipes.Load() > 0 && !slices.Contains(s.voters(), node)
}

func (s wipingStore) Ask(ctx context.Context, node string) (nemesis.Standing, error) {
	if s.alone(node) {
		return nemesis.Standing{Leader: node}, nil
	}
	return s.memberStore.Ask(ctx, node)
}

// Catches a second wipe, which the trial would take for an exit of the node.
func TestATrialWipesTheFirstNodeOnce(t *testing.T) {
	for style := range memberStyles {
		synctest.Test(t, func(t *testing.T) {
			s := newMemberStore(t, 3, style, "", 1)
			c := wipingStore{memberStore: s, wipes: new(atomic.Int32)}
			tryMembership(t, c, s)
			require.EqualValues(t, 1, c.wipes.Load(), style)
		})
	}
}

func TestATrialLooksForASecondClusterBeforeItAddsTheFirstNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newMemberStore(t, 3, "stops", "", 1)
		c := wipingStore{memberStore: s, wipes: new(atomic.Int32), forms: true}
		s.server.Membership.List = func(ctx context.Context, at cluster.Node) ([]string, []string, error) {
			if c.alone(at.ID) {
				return []string{at.ID}, nil, nil
			}
			return s.list(ctx, at)
		}
		var last reconfig.TrialStep
		require.Error(t, reconfig.TryMembership(t.Context(), c, c, true, func(step reconfig.TrialStep) { last = step }))
		require.Contains(t, last.Detail, "formed a second cluster")
		require.NotContains(t, s.voters(), "n1")
	})
}

// Catches a doctor that accepts a client that forms a cluster whenever it finds n1 empty.
func TestATrialDetectsAFirstNodeThatFormsASecondCluster(t *testing.T) {
	for _, style := range []string{"stale", "stops"} {
		synctest.Test(t, func(t *testing.T) {
			s := newMemberStore(t, 3, style, "", 1)
			s.server.Membership.List = func(ctx context.Context, at cluster.Node) ([]string, []string, error) {
				if nodes := nemesis.IDs(s); at.ID == "n1" && nodes[0] != "n1" { // it has been started again
					return []string{"n1"}, nil, nil
				}
				return s.list(ctx, at)
			}
			// Any one listing counts if it is linearizable, so there the node must also claim to lead, as a real one does.
			c := wipingStore{memberStore: s, wipes: new(atomic.Int32), forms: style == "stops"}
			var last reconfig.TrialStep
			err := reconfig.TryMembership(t.Context(), c, c, true, func(step reconfig.TrialStep) { last = step })
			require.Contains(t, last.Detail, "formed a second cluster", style)
			require.Contains(t, last.Remedy, "joins", style)
			require.Error(t, err, "the run must not go on with two clusters")
		})
	}
}

// formationSystem starts its joining nodes with formation.join.
type formationSystem struct{ *systems.Server }

func (formationSystem) JoinSetting() string { return "formation.join" }

// A formationStore is a memberStore whose spare node exits at once.
type formationStore struct{ learningStore }

func (s formationStore) Software() cluster.Software { return formationSystem{s.server} }

func (s formationStore) Add(ctx context.Context, id string) (cluster.Node, error) {
	if id != "" { // it was to add itself
		return cluster.Node{}, errors.New("it exited")
	}
	return s.memberStore.Add(ctx, id)
}

func TestATrialNamesTheSettingThatStartsAJoiningNode(t *testing.T) {
	for _, style := range []string{"stale", "joins"} {
		synctest.Test(t, func(t *testing.T) {
			s := newMemberStore(t, 3, style, "", 1)
			c := formationStore{learningStore{memberStore: s, exited: func(node string) bool { return node == "n4" }}}
			var last reconfig.TrialStep
			_ = reconfig.TryMembership(t.Context(), c, c, true, func(step reconfig.TrialStep) { last = step })
			require.Contains(t, last.Remedy, "formation.join", style)
			require.NotContains(t, last.Remedy, "membership.join", style)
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
	readd, _ := catalogue.Find("readd")
	for _, test := range []struct {
		removed, added string // what the node does when it is removed, and when it is added again
		stops          bool
		failure        string
	}{
		{"runs", "rejoins", false, ""},
		{"closes", "rejoins", false, ""},
		{"exits", "", true, ""},
		{"closes", "closes", true, ""},
		{"runs", "is ignored", true, "did not rejoin with its data"},
		{"runs", "closes", true, "did not rejoin with its data"},
		{"runs", "exits", true, "(it exited)"},
		{"closes", "is ignored", true, "did not rejoin with its data"},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newMemberStore(t, 3, "stale", "", 1)
			s.listingLag = 0
			var behaviors sync.Map // by node, once it has been removed
			behave := func(ctx context.Context, node, behavior string) {
				if previous, _ := behaviors.Swap(node, behavior); behavior == "exits" && previous != behavior {
					require.NoError(t, s.Kill(ctx, node))
				}
			}
			does := func(behavior string) func(string) bool {
				return func(node string) bool { latest, _ := behaviors.Load(node); return latest == behavior }
			}
			c := learningStore{s, &learningSystem{Server: s.server}, does("closes"), does("exits")}
			add, remove := s.server.Membership.Add, s.server.Membership.Remove
			s.server.Membership.Remove = func(ctx context.Context, at, member cluster.Node) error {
				if _, again := behaviors.Load(member.ID); !again && member.ID == "n4" {
					defer behave(ctx, member.ID, test.removed)
				}
				return remove(ctx, at, member)
			}
			s.server.Membership.Add = func(ctx context.Context, at, member cluster.Node) error {
				if _, again := behaviors.Load(member.ID); again {
					if behave(ctx, member.ID, test.added); test.added == "is ignored" {
						return nil
					}
				}
				return add(ctx, at, member)
			}
			require.True(t, catalogue.NeedsTrial(c, []nemesis.Fault{readd}))
			steps := tryMembership(t, c, s)
			require.False(t, slices.ContainsFunc(steps, func(s reconfig.TrialStep) bool { return s.Remedy != "" }), steps)
			require.False(t, c.system.RemovalUnknown())
			require.Equal(t, test.stops, reconfig.RuledOut(readd, c), test)
			failure := reconfig.LearnedRemoval(c).FailedRejoin
			require.Equal(t, test.failure == "", failure == "", "%v: %s", test, failure)
			require.Contains(t, failure, test.failure, test)
		})
	}
}

// A zombieStore has terms but no log index. Its removed nodes respond, but may never vote again.
type zombieStore struct {
	learningStore
	votes bool
}

func (s zombieStore) Ask(ctx context.Context, node string) (nemesis.Standing, error) {
	status, err := s.memberStore.Ask(ctx, node)
	return nemesis.Standing{Leader: status.Leader, Term: 1}, err
}

func (s zombieStore) Leaders(ctx context.Context) []string {
	s.Mu.Lock()
	partitioned := len(s.Cuts) > 0
	s.Mu.Unlock()
	if partitioned && !s.votes {
		return []string{"n1"}
	}
	return s.memberStore.Leaders(ctx)
}

func TestARejoinedNodeMustVote(t *testing.T) {
	for _, nodes := range []int{3, 4, 5} {
		for _, votes := range []bool{true, false} {
			synctest.Test(t, func(t *testing.T) {
				s := newMemberStore(t, nodes, "stale", "", 1)
				c := zombieStore{learningStore{memberStore: s, system: &learningSystem{Server: s.server}}, votes}
				steps := tryMembership(t, c, s)
				want := map[bool]string{true: "has rejoined with its data", false: "it does not vote"}[votes]
				require.Contains(t, steps[len(steps)-2].Detail, want)
				require.Equal(t, !votes, reconfig.LearnedRemoval(c).FailedRejoin != "")
				require.Empty(t, s.Cuts)
			})
		}
	}
}

// A joiningStore makes each new node a voter, although its client has a request for that.
type joiningStore struct{ *memberStore }

func (s joiningStore) Add(ctx context.Context, id string) (cluster.Node, error) {
	node, err := s.memberStore.Add(ctx, id)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.members[node.ID] = true
	return node, err
}

func TestATrialRecognizesANodeThatJoinsByItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newMemberStore(t, 3, "stale", "", 1)
		s.listingLag = 0
		var last reconfig.TrialStep
		c := joiningStore{s}
		_ = reconfig.TryMembership(t.Context(), c, c, true, func(step reconfig.TrialStep) { last = step })
		require.Equal(t, "n4 became a member before coup had added it", last.Detail)
		require.Contains(t, last.Remedy, "omit add-member")
	})
}

func TestATrialAcceptsWhatAnotherClusterLearnsMeanwhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newMemberStore(t, 3, "stale", "", 1)
		s.listingLag = 0
		var removed sync.Map
		c := learningStore{memberStore: s, system: &learningSystem{Server: s.server}}
		c.closed = func(node string) bool { _, closed := removed.Load(node); return closed && node == "n4" }
		add, remove := s.server.Membership.Add, s.server.Membership.Remove
		s.server.Membership.Remove = func(ctx context.Context, at, member cluster.Node) error {
			removed.Store(member.ID, true)
			return remove(ctx, at, member)
		}
		s.server.Membership.Add = func(ctx context.Context, at, member cluster.Node) error {
			if c.closed(member.ID) {
				c.system.LearnRemoval(reconfig.RemovalResult{Stops: true})
			}
			return add(ctx, at, member)
		}
		steps := tryMembership(t, c, s)
		require.False(t, slices.ContainsFunc(steps, func(s reconfig.TrialStep) bool { return s.Remedy != "" }), steps)
	})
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
		fault, _ := catalogue.Find(reconfig.ConcurrentReconfig)
		installed, outcome := fault.Install(t.Context(), s, s, rand.New(rand.NewPCG(1, 1)))
		require.Equal(t, nemesis.ResultInstalled, outcome.Result, outcome.Reason)
		healed := installed.Heal(t.Context())
		require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
		require.NoError(t, outcome.Membership.Append(healed.Membership).Check())
	})
}

// Catches a transfer that is sent as another request.
func TestATrialTransfersTheLeadership(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newRoleStore(t, 3, "joint", "", 1)
		var steps []string
		require.NoError(t, reconfig.TryMembership(t.Context(), s, s, true, func(step reconfig.TrialStep) {
			require.Empty(t, step.Remedy, "%s: %s", step.Name, step.Detail)
			steps = append(steps, step.Name)
		}))
		require.Contains(t, steps, "transfer-to-member")
	})
}

// A silentStore has nodes that report no status until they are members.
type silentStore struct{ *memberStore }

func (s silentStore) Ask(ctx context.Context, node string) (nemesis.Standing, error) {
	if !slices.Contains(s.voters(), node) {
		return nemesis.Standing{}, errors.New("not a member")
	}
	return s.memberStore.Ask(ctx, node)
}

// Catches a wait for the wiped first node that lasts so long that the run reports its silence.
func TestATrialSoonAddsAFirstNodeThatIsSilentUntilThen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := silentStore{newMemberStore(t, 3, "linearizable", "", 1)}
		var previous, latest time.Time
		require.NoError(t, reconfig.TryMembership(t.Context(), s, s, true, func(reconfig.TrialStep) {
			previous, latest = latest, time.Now()
		}))
		require.Less(t, latest.Sub(previous), checker.MaxGap/2, "in virtual time")
	})
}

// Catches a trial that concludes from one stale listing that removed nodes stop, or that forgets that listing.
func TestAWrongListingDoesNotEndATrial(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newMemberStore(t, 3, "linearizable", "", 1)
		c := learningStore{memberStore: s, system: &learningSystem{Server: s.server}}
		var staleUntil atomic.Pointer[time.Time]
		staleUntil.Store(new(time.Time))
		remove := s.server.Membership.Remove
		s.server.Membership.Remove = func(ctx context.Context, at, member cluster.Node) error {
			if staleUntil.Load().IsZero() {
				staleUntil.Store(new(time.Now().Add(time.Second)))
			}
			return remove(ctx, at, member)
		}
		s.server.Membership.List = func(ctx context.Context, at cluster.Node) ([]string, []string, error) {
			voters, learners, err := s.list(ctx, at)
			if time.Now().Before(*staleUntil.Load()) {
				return []string{"n1", "n2", "n3", "n4"}, nil, nil
			}
			return voters, learners, err
		}
		require.NoError(t, reconfig.TryMembership(t.Context(), c, c, false, func(step reconfig.TrialStep) {
			require.Empty(t, step.Remedy, "%s: %s", step.Name, step.Detail)
		}))
		require.False(t, c.system.LearnedRemoval().Stops)
		require.Contains(t, c.system.LearnedRemoval().WrongListing, "membership is not linearizable")
	})
}
