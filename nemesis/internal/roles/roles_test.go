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
	ids        = []string{"n1", "n2", "n3", "n4", "n5", "n6"}
	everything = Abilities{Rejoins: true, Learners: true, Demotes: true, Replaces: true, Transfers: true}
)

// An episode is what a model generates for one seed.
type episode struct {
	victim  string
	steps   []Step
	down    []string
	configs [][]string // the voters after every subset of the steps that were not refused
	model   Model
}

func generate(seed uint64, fixed []string, can Abilities) episode {
	rng := rand.New(rand.NewPCG(seed, 1))
	voters := ids[:3+2*(seed%2)]
	m := New(ids, fixed, membership.Config{Voters: voters, Learners: ids[5:]}, can)
	e := episode{victim: m.Victim(rng, "n1"), configs: [][]string{voters}}
	for range 4 {
		s, ok := m.Next(rng, "n1", e.victim)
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
	e.down, e.model = m.Minority(rng, "n1", e.victim), m
	return e
}

func votersAfter(voters []string, s Step) []string {
	switch s.Op {
	case membership.Add, membership.Promote, Replace:
		return append(without(voters, s.Node, s.Old), s.Node)
	case membership.Remove, membership.Demote:
		return without(voters, s.Node)
	}
	return voters
}

func TestEveryPossibleConfigurationKeepsAMajority(t *testing.T) {
	for seed := range uint64(2000) {
		e := generate(seed, nil, everything)
		require.NotContains(t, e.down, e.victim)
		for _, voters := range e.configs {
			require.Greater(t, 2*len(without(voters, e.victim)), len(voters), "seed %d: %+v", seed, e)
			require.Greater(t, 2*len(without(voters, e.down...)), len(voters), "seed %d: %+v", seed, e)
			if s, ok := e.model.Removal(e.down); ok {
				after := votersAfter(voters, s)
				require.Greater(t, 2*len(without(after, e.down...)), len(after), "seed %d: %+v", seed, e)
			}
		}
	}
}

func TestEveryStepHitsTheVictimAndOtherNodes(t *testing.T) {
	seen := map[string]bool{}
	aimed, episodes := 0, 500
	for seed := range uint64(episodes) {
		e := generate(seed, nil, everything)
		require.Equal(t, e, generate(seed, nil, everything), "the seed decides everything")
		for _, s := range e.steps {
			seen[fmt.Sprint(s.Op, s.Node == e.victim)] = true
		}
		if e.steps[0].Node == e.victim {
			aimed++
		}
	}
	require.Len(t, seen, 2*7)
	require.Greater(t, 2*aimed, episodes)
}

func TestStepsRespectTheSystemAndTheFixedNodes(t *testing.T) {
	for seed := range uint64(300) {
		for _, s := range generate(seed, nil, Abilities{Learners: true, Transfers: true}).steps {
			require.Contains(t, []membership.Op{membership.Promote, membership.Transfer}, s.Op)
		}
		e := generate(seed, ids[:2], everything)
		require.Subset(t, e.model.Steady(), ids[:2])
		removal, _ := e.model.Removal(e.down)
		require.NotContains(t, ids[:2], removal.Node)
	}
}

func TestTheVoteOfAPromotedVictimIsNeeded(t *testing.T) {
	for _, n := range []int{3, 5} {
		m := New(ids, nil, membership.Config{Voters: ids[:n], Learners: []string{"n6"}}, everything)
		m = m.After(Step{Op: membership.Promote, Node: "n6"}, membership.OK)
		down := m.Minority(rand.New(rand.NewPCG(1, 1)), "n1", "n6")
		require.Equal(t, "n1", down[0])
		require.Len(t, without(m.Voters(), down...), (n+1)/2+1, "a smallest majority")
	}
}

func TestOnlyCertainMembersMustCatchUp(t *testing.T) {
	m := New(ids, nil, membership.Config{Voters: ids[:3], Learners: []string{"n4"}}, everything)
	m = m.After(Step{Op: membership.Promote, Node: "n4"}, membership.Unknown)
	m = m.After(Step{Op: membership.Add, Node: "n5"}, membership.Unknown)
	m = m.After(Step{Op: Replace, Node: "n6", Old: "n3"}, membership.OK)
	require.Equal(t, []string{"n1", "n2", "n4"}, m.Members())
	require.Equal(t, []string{"n1", "n2"}, m.Voters())
}

func TestPreparationEndsWithAnOddNumberOfVoters(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	for pool := 4; pool <= len(ids); pool++ {
		for voters := 1; voters <= pool; voters++ {
			m := New(ids[:pool], nil, membership.Config{Voters: ids[:voters]}, everything)
			for range ids {
				if s, needed := m.Prepare(rng, "n1", true); needed {
					m = m.After(s, membership.OK)
				}
			}
			require.True(t, slices.Contains([]int{3, 5}, len(m.Voters())), "%d of %d", voters, pool)
			require.Len(t, m.Members(), min(pool, len(m.Voters())+1))
		}
	}
}

func TestLearnersOftenFailWithTheLeader(t *testing.T) {
	m := New(ids, nil, membership.Config{Voters: ids[:3], Learners: []string{"n4", "n5"}}, everything)
	seen := map[string]bool{}
	for seed := range uint64(20) {
		seen[fmt.Sprint(m.Minority(rand.New(rand.NewPCG(seed, 1)), "n1", "n5"))] = true
	}
	require.Equal(t, map[string]bool{"[n1]": true, "[n1 n4]": true}, seen)
}

func TestARaceKeepsAQuorumAndPrefersReplacements(t *testing.T) {
	replacements, races := 0, 200
	for seed := range uint64(races) {
		m := New(ids, nil, membership.Config{Voters: ids[:3], Learners: []string{"n4"}}, everything)
		step, ok := m.Race(rand.New(rand.NewPCG(seed, 1)), "n1", "n4")
		if !ok {
			continue
		}
		after := m.After(step, membership.Unknown)
		require.True(t, after.Tolerates("n1") && after.Tolerates("n4"), "%+v", step)
		if step.Op == Replace {
			replacements++
		}
	}
	require.Greater(t, 2*replacements, races)
}

func TestPreparationLeavesRoomForALearner(t *testing.T) {
	m := New(ids[:5], nil, membership.Config{Voters: ids[:4]}, everything)
	for wantsLearner, want := range map[bool]membership.Op{true: membership.Remove, false: membership.Add} {
		step, _ := m.Prepare(rand.New(rand.NewPCG(1, 1)), "n1", wantsLearner)
		require.Equal(t, want, step.Op)
	}
}
