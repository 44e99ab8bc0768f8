package primitive

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
)

// The test compares each chosen set with all possible sets. Catches a set that breaks a quorum with more nodes than
// needed, one that spares a quorum but could be larger, and one that ignores half of a joint configuration.
func TestSelectorsBreakOrSpareAQuorumExactly(t *testing.T) {
	nodes := []string{"n1", "n2", "n3", "n4", "n5", "n6", "n7"}
	for _, c := range []cluster.Members{
		{Voters: voters(1, 2, 3)}, {Voters: voters(1, 2, 3, 4)}, {Voters: voters(1, 2, 3, 4, 5)},
		{Voters: voters(1, 2, 3), Outgoing: voters(3, 4, 5)}, {Voters: voters(1, 2, 3, 4, 5), Outgoing: voters(1, 2, 3)},
		{Voters: voters(1, 2, 3), Outgoing: voters(1, 2, 3, 4, 5)},
		{Voters: voters(1, 2, 3, 4, 5, 6, 7), Outgoing: voters(1, 2, 3, 4)},
		{Voters: voters(4, 5, 6, 7), Outgoing: voters(1, 2, 3)},
		{Voters: voters(1, 2), Outgoing: voters(1, 2, 3), Learners: voters(4)},
	} {
		least, most := len(nodes)+1, 0
		members := slices.Concat(c.Voters, c.Outgoing)
		slices.Sort(members)
		for _, lost := range subsets(slices.Compact(members)) {
			left := func(half []string) bool {
				n := 0
				for _, id := range half {
					if !slices.Contains(lost, id) {
						n++
					}
				}
				return n >= len(half)/2+1
			}
			if left(c.Voters) && (c.Outgoing == nil || left(c.Outgoing)) {
				most = max(most, len(lost))
			} else {
				least = min(least, len(lost))
			}
		}
		for seed := range uint64(20) {
			s := clusterView{nodes: nodes, leaders: []string{"n1"}, config: c}
			broken := s.quorumBreakers(rand.New(rand.NewPCG(seed, 0)))
			require.Len(t, broken, least, c)
			require.False(t, keepsQuorum(c, broken))
			spared, err := s.spared(rand.New(rand.NewPCG(seed, 0)), len(nodes))
			if most == 0 {
				require.Error(t, err)
				continue
			}
			require.NoError(t, err)
			require.Len(t, spared, most, c)
			require.True(t, keepsQuorum(c, spared))
		}
	}
	_, err := clusterView{config: cluster.Members{Voters: voters(1, 2)}}.spared(rand.New(rand.NewPCG(1, 0)), 2)
	require.ErrorContains(t, err, "every voter is needed")
}

// subsets returns all sets of nodes.
func subsets(nodes []string) (all [][]string) {
	for bits := range 1 << len(nodes) {
		var set []string
		for i, id := range nodes {
			if bits>>i&1 == 1 {
				set = append(set, id)
			}
		}
		all = append(all, set)
	}
	return all
}

func voters(nodes ...int) (all []string) {
	for _, n := range nodes {
		all = append(all, fmt.Sprint("n", n))
	}
	return all
}
