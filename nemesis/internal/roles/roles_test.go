package roles

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/history/membership"
)

var (
	ids    = []string{"n1", "n2", "n3", "n4", "n5", "n6"}
	allOps = []membership.Op{membership.Add, membership.AddLearner, membership.Promote, membership.Demote,
		membership.Remove, Replace}
)

// An episode is what a model generates for one seed.
type episode struct {
	victim  string
	steps   []Step
	configs [][]string // the voters after every subset of the steps that were not refused
	model   Model
}

func generate(seed uint64, movable []string, ops []membership.Op) episode {
	rng := rand.New(rand.NewPCG(seed, 1))
	voters := ids[:3+2*(seed%2)]
	m := New(ids, membership.Config{Voters: voters, Learners: ids[5:]})
	e := episode{configs: [][]string{voters}}
	e.victim, _ = pick(rng, ids)
	for range 4 {
		s, ok := m.Next(rng, Choice{Ops: ops, Nodes: movable, Preferred: e.victim, Away: []string{e.victim}})
		if !ok {
			break
		}
		result, _ := pick(rng, []membership.Result{membership.OK, membership.OK, membership.Unknown, membership.Refused})
		m = m.After(s, result)
		e.steps = append(e.steps, s)
		for _, c := range e.configs {
			if result != membership.Refused {
				e.configs = append(e.configs, votersAfter(c, s))
			}
		}
	}
	e.model = m
	return e
}

func votersAfter(voters []string, s Step) []string {
	if s.Op == membership.Remove || s.Op == membership.Demote || s.Op == membership.AddLearner {
		return without(voters, s.Node)
	}
	return append(without(voters, s.Node, s.Old), s.Node)
}

func TestEveryPossibleConfigurationKeepsAMajority(t *testing.T) {
	for seed := range uint64(2000) {
		e := generate(seed, ids, allOps)
		down := e.model.Steady()[:e.model.Margin()]
		require.False(t, e.model.Tolerates(e.model.Steady()[:len(down)+1]...), "the minority is the largest")
		for _, voters := range e.configs {
			require.Greater(t, 2*len(without(voters, e.victim)), len(voters), "seed %d: %+v", seed, e)
			require.Greater(t, 2*len(without(voters, down...)), len(voters), "seed %d: %+v", seed, e)
			if s, ok := e.model.Removal(down, nil); ok {
				after := votersAfter(voters, s)
				require.Greater(t, 2*len(without(after, down...)), len(after), "seed %d: %+v", seed, e)
			}
		}
	}
}

func TestEveryStepHitsTheVictimAndOtherNodes(t *testing.T) {
	seen := map[string]bool{}
	aimed, episodes := 0, 500
	for seed := range uint64(episodes) {
		e := generate(seed, ids, allOps)
		require.Equal(t, e, generate(seed, ids, allOps), "the seed decides everything")
		for _, s := range e.steps {
			seen[fmt.Sprint(s.Op, s.Node == e.victim)] = true
		}
		if slices.Contains(e.steps[0].Nodes(), e.victim) {
			aimed++
		}
	}
	require.Len(t, seen, 2*len(allOps))
	require.Greater(t, 2*aimed, episodes)
}

func TestStepsRespectTheSystemAndTheFixedNodes(t *testing.T) {
	for seed := range uint64(300) {
		for _, s := range generate(seed, ids, []membership.Op{membership.Promote}).steps {
			require.Equal(t, membership.Promote, s.Op)
		}
		e := generate(seed, ids[2:], allOps)
		require.Subset(t, e.model.Steady(), ids[:2])
		removal, _ := e.model.Removal(ids[:1], ids[:2])
		require.NotContains(t, ids[:2], removal.Node)
	}
}

func TestTheVoteOfAPromotedVictimIsNeeded(t *testing.T) {
	for _, n := range []int{3, 5} {
		m := New(ids, membership.Config{Voters: ids[:n], Learners: []string{"n6"}})
		m = m.After(Step{Op: membership.Promote, Node: "n6"}, membership.OK)
		require.Equal(t, (n+1)/2+1, len(m.Voters())-m.Margin(), "a smallest majority")
	}
}

func TestOnlyCertainMembersMustCatchUp(t *testing.T) {
	m := New(ids, membership.Config{Voters: ids[:3], Learners: []string{"n4"}})
	m = m.After(Step{Op: membership.Promote, Node: "n4"}, membership.Unknown)
	m = m.After(Step{Op: membership.Add, Node: "n5"}, membership.Unknown)
	m = m.After(Step{Op: Replace, Node: "n6", Old: "n3"}, membership.OK)
	require.Equal(t, []string{"n1", "n2", "n4"}, m.Members())
	require.Equal(t, []string{"n1", "n2"}, m.Voters())
}

func TestARemovedNodeMayStillHelpButIsNotCountedOn(t *testing.T) {
	m := New(ids[:3], membership.Config{Voters: ids[:3]})
	m = m.After(Step{Op: membership.Remove, Node: "n2"}, membership.Unknown)
	require.True(t, m.MayServe("n3"))
	require.False(t, m.Tolerates("n3"))
	require.False(t, m.MayServe("n2", "n3"))
}
