package schedule

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/nemesis"
)

func newTestCombiner(t *testing.T) combiner {
	faults, err := nemesis.Parse("default,-membership", nemesis.Maintenance{Name: "compact"}.Faults()...)
	require.NoError(t, err)
	c := newCombiner(Spec{Adaptive: true, Faults: faults}, Run{Traits: cluster.Traits{Leader: true}})
	require.Len(t, c.conditions, 6)
	return c
}

// playCombinations returns the sets of some episodes in which all conditions but one are observed.
func playCombinations(c combiner, seed uint64, episodes int, unobserved nemesis.Condition) (sets []string) {
	rng := rand.New(rand.NewPCG(seed, 0))
	for range episodes {
		record := &nemesis.Combination{Requested: c.choose(rng), Peak: 1}
		for _, condition := range record.Set().Conditions {
			if condition != unobserved {
				record.Observed = append(record.Observed, nemesis.ObservedCondition{Condition: condition})
			}
		}
		c.healed(record)
		sets = append(sets, record.Requested)
	}
	return sets
}

func TestFewEpisodesReachAllPairsAndTriples(t *testing.T) {
	for seed := range uint64(50) {
		c := newTestCombiner(t)
		playCombinations(c, seed, 8, "")
		require.Len(t, c.reached, 15+20, "seed %d", seed)
	}
}

// In a round, each set comes up once for each of its pairs and triples, and twice if it has no restart. Those that make
// a node install a snapshot come up three times as often.
const combinationRound = (5+2*10)*1 + (10+2*10)*4 + (10+2*5)*10 + 2*((0+2*1)*1+(1+2*3)*4+(3+2*3)*10)

func TestEverySetGetsItsTurnAfterThat(t *testing.T) {
	played := map[string]int{}
	for _, set := range playCombinations(newTestCombiner(t), 1, combinationRound, "") {
		played[set]++
	}
	require.Len(t, played, 15+20+15)
	require.Equal(t, 1, played["lagging+restarted"])
	require.Equal(t, 3*2*10, played["lagging+snapshotted+mid-election+held-request"])
}

func TestAConditionThatIsNeverObservedIsNotReachedAndTakesLittleTime(t *testing.T) {
	c := newTestCombiner(t)
	sets := playCombinations(c, 1, 40, nemesis.Snapshotted)
	require.Len(t, c.reached, 10+10)
	tries := strings.Count(strings.Join(sets, " "), string(nemesis.Snapshotted))
	require.Greater(t, tries, maxMisses, "it may occur later")
	require.LessOrEqual(t, tries, 5)
}

func TestTheClustersOfATeamDoOneSearch(t *testing.T) {
	owners := claims{}
	var team []combiner
	for number := range 3 {
		c := newTestCombiner(t)
		c.claim = owners.of(number + 1)
		team = append(team, c)
	}
	var sets []string
	for turn := range combinationRound {
		sets = append(sets, playCombinations(team[turn%len(team)], 1, 1, "")...)
	}
	require.ElementsMatch(t, playCombinations(newTestCombiner(t), 1, combinationRound, ""), sets)
	require.Len(t, slices.Compact(slices.Sorted(slices.Values(sets[:2*len(team)]))), 2*len(team))
}
