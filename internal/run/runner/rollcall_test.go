package runner

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
)

func roundAt(leader, other uint64) []record.Observation {
	return []record.Observation{leading("n1", 1, leader), follower("n2", "n1", 1, other)}
}

func TestAMemberCatchesUpWithAnEarlierIndex(t *testing.T) {
	for name, test := range map[string]struct {
		rounds [][2]uint64 // the indexes of the leader and the follower
		last   string      // what is missing after the last round
	}{
		"at rest":                 {[][2]uint64{{9, 9}}, ""},
		"a log that never rests":  {[][2]uint64{{10, 5}, {14, 9}, {18, 13}}, ""},
		"an index on a timer":     {[][2]uint64{{10, 3}, {20, 3}, {30, 25}}, ""},
		"a stuck follower":        {[][2]uint64{{10, 5}, {20, 5}}, "n2 has applied 5 of 10 entries"},
		"a stuck leader":          {[][2]uint64{{5, 10}, {5, 20}}, "n1 has applied 5 of 10 entries"},
		"stuck ahead of a leader": {[][2]uint64{{5, 10}, {12, 10}, {20, 10}}, "n2 has applied 10 of 12 entries"},
		"polled after its leader": {[][2]uint64{{5, 6}, {10, 11}}, ""},
		"back behind the target":  {[][2]uint64{{5, 10}, {10, 2}}, "n2 has applied 2 of 10 entries"},
	} {
		t.Run(name, func(t *testing.T) {
			c := rollCall{roles: true, catchUp: true, together: true, present: map[string]bool{}}
			missing := shortfall{text: "no round"}
			for _, indexes := range test.rounds {
				require.False(t, missing.none(), "caught up before %v", indexes)
				missing = c.take(roundAt(indexes[0], indexes[1]))
			}
			require.Equal(t, test.last, missing.text)
		})
	}
}

func TestHashesAreAwaitedAtACommonPosition(t *testing.T) {
	hashed := func(leader, other uint64) []record.Observation {
		round := roundAt(leader, other)
		round[0].State, round[1].State = "a", "b"
		return round
	}
	outsiders := func(rounds ...[]record.Observation) []string {
		c := newComparison(rounds[0])
		for _, round := range rounds {
			c.take(round)
		}
		return c.outsiders([]string{"n1", "n2"})
	}
	require.Empty(t, outsiders(hashed(10, 10)))
	require.Equal(t, []string{"n2"}, outsiders(hashed(10, 5), hashed(14, 11)))
	require.Empty(t, outsiders(hashed(10, 5), hashed(14, 11), hashed(18, 14)))
}
