package progress

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
)

// Catches a majority that includes dead, unreachable or non-voting nodes, and a valid majority that is missed.
func TestServing(t *testing.T) {
	alone := func(id string) (links []record.Link) {
		for _, other := range five() {
			if other != id {
				links = append(links, both(id, other)...)
			}
		}
		return links
	}
	down := func(nodes ...string) record.Fault { return record.Fault{Down: nodes} }
	cut := func(links ...record.Link) record.Fault { return record.Fault{Cut: links} }
	for _, c := range []struct {
		name   string
		faults []record.Fault
		want   []string
	}{
		{"nothing", nil, five()},
		{"two down", []record.Fault{down("n1"), down("n4")}, []string{"n2", "n3", "n5"}},
		{"three down", []record.Fault{down("n1"), down("n4", "n5")}, nil},
		{"the same down twice", []record.Fault{down("n1", "n2"), down("n2")}, []string{"n3", "n4", "n5"}},
		{"one cut off, one down", []record.Fault{cut(alone("n1")...), down("n2")}, []string{"n3", "n4", "n5"}},
		{"two cut off, one down", []record.Fault{cut(slices.Concat(alone("n1"), alone("n3"))...), down("n2")}, nil},
		{"one that is down is cut off", []record.Fault{cut(alone("n1")...), down("n1", "n2")}, []string{"n3", "n4", "n5"}},
		{"one way is as bad", []record.Fault{cut(record.Link{From: "n1", To: "n2"}, record.Link{From: "n3", To: "n1"}),
			down("n5")}, []string{"n2", "n3", "n4"}},
		{"halves with a bridge",
			[]record.Fault{cut(slices.Concat(both("n1", "n3"), both("n1", "n4"), both("n2", "n3"), both("n2", "n4"))...)},
			[]string{"n1", "n2", "n5"}},
		{"halves whose bridge is down",
			[]record.Fault{cut(slices.Concat(both("n1", "n3"), both("n1", "n4"), both("n2", "n3"), both("n2", "n4"))...),
				down("n5")},
			nil},
		{"more voters", []record.Fault{{Down: []string{"n6", "n7"}, Voters: append(five(), "n6", "n7")}, down("n1")},
			[]string{"n2", "n3", "n4", "n5"}},
		{"more voters, too many", []record.Fault{{Down: []string{"n6", "n7"}, Voters: append(five(), "n6", "n7")},
			down("n1", "n2")},
			nil},
		{"fewer voters", []record.Fault{{Down: []string{"n1"}, Voters: []string{"n2", "n3", "n4", "n5"}}, down("n2")},
			[]string{"n3", "n4", "n5"}},
		{"no one can tell", []record.Fault{{Unclear: true}}, nil},
	} {
		t.Run(c.name, func(t *testing.T) { require.Equal(t, c.want, Serving(five(), c.faults)) })
	}
	require.Nil(t, Serving(nil, nil), "who the members are is not known")
}

// Catches a search that misses the largest set of mutually connected nodes, by comparing it with an exhaustive search.
func TestServingIsTheLargest(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	for round := range 300 {
		var members []string
		for i := range 3 + rng.IntN(5) {
			members = append(members, fmt.Sprint("n", i+1))
		}
		var f record.Fault
		for _, a := range members {
			for _, b := range members {
				if a != b && rng.IntN(6) == 0 {
					f.Cut = append(f.Cut, record.Link{From: a, To: b})
				}
			}
		}
		best := 0
		for set := range 1 << len(members) {
			var chosen []string
			for i, id := range members {
				if set&(1<<i) != 0 {
					chosen = append(chosen, id)
				}
			}
			if !slices.ContainsFunc(f.Cut,
				func(l record.Link) bool { return slices.Contains(chosen, l.From) && slices.Contains(chosen, l.To) }) {
				best = max(best, len(chosen))
			}
		}
		if 2*best <= len(members) {
			best = 0
		}
		require.Len(t, Serving(members, []record.Fault{f}), best, "round %d: %v", round, f.Cut)
	}
}

// Catches a false coverage gap when other faults had broken the quorum for a whole window, and a real gap that is
// hidden because they broke it briefly.
func TestCoverageUnderFaultsThatOverlap(t *testing.T) {
	window := func(name string, from, to int, nodes ...string) record.Fault {
		f := fault(name, from, to)
		f.Down = nodes
		return f
	}
	quiet := func(from, to int) func(history.Op) bool {
		return func(op history.Op) bool { return op.Invoke < at(from) || op.Invoke >= at(to) }
	}
	for _, c := range []struct {
		name   string
		keep   func(history.Op) bool
		others record.Fault
		owed   int
		holes  int
	}{
		{"another fault has the quorum all the time", quiet(30_000, 34_200), window("cut", 29_000, 36_000, "n2", "n3"), 0, 0},
		{"another fault has the quorum at first", quiet(30_000, 34_200), window("cut", 29_000, 30_900, "n2", "n3"), 1, 3},
		{"another fault has it too long for the cluster to recover", quiet(30_000, 34_200),
			window("cut", 29_000, 33_000, "n2", "n3"), 0, 0},
		{"another fault leaves the quorum", quiet(30_000, 34_200), window("cut", 29_000, 36_000, "n2"), 1, 3},
		{"another fault leaves the quorum, but comes in the middle", quiet(30_000, 34_200),
			window("cut", 32_000, 36_000, "n2"), 0, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			faults := []record.Fault{c.others, window("kill", 30_000, 34_100, "n1")}
			slices.SortFunc(faults, func(a, b record.Fault) int { return int(a.Begun - b.Begun) })
			e := overlapped(c.keep, faults...)
			coverage := Cover(e, Options{Members: five()})
			require.Equal(t, c.owed, coverage.Rows[0].Owed)
			require.Len(t, coverage.Holes, c.holes, "%v", coverage.Holes)
		})
	}
}
