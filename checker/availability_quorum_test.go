package checker

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/history"
)

func both(a, b string) []Link { return []Link{{a, b}, {b, a}} }

func five() []string { return []string{"n1", "n2", "n3", "n4", "n5"} }

// Would catch a majority that is made of nodes that are dead, deaf or no voters, and one that is missed.
func TestServing(t *testing.T) {
	alone := func(id string) (links []Link) {
		for _, other := range five() {
			if other != id {
				links = append(links, both(id, other)...)
			}
		}
		return links
	}
	down := func(nodes ...string) Fault { return Fault{Down: nodes} }
	cut := func(links ...Link) Fault { return Fault{Cut: links} }
	for _, c := range []struct {
		name   string
		faults []Fault
		want   []string
	}{
		{"nothing", nil, five()},
		{"two down", []Fault{down("n1"), down("n4")}, []string{"n2", "n3", "n5"}},
		{"three down", []Fault{down("n1"), down("n4", "n5")}, nil},
		{"the same down twice", []Fault{down("n1", "n2"), down("n2")}, []string{"n3", "n4", "n5"}},
		{"one cut off, one down", []Fault{cut(alone("n1")...), down("n2")}, []string{"n3", "n4", "n5"}},
		{"two cut off, one down", []Fault{cut(slices.Concat(alone("n1"), alone("n3"))...), down("n2")}, nil},
		{"one that is down is cut off", []Fault{cut(alone("n1")...), down("n1", "n2")}, []string{"n3", "n4", "n5"}},
		{"one way is as bad", []Fault{cut(Link{"n1", "n2"}, Link{"n3", "n1"}), down("n5")}, []string{"n2", "n3", "n4"}},
		{"halves with a bridge",
			[]Fault{cut(slices.Concat(both("n1", "n3"), both("n1", "n4"), both("n2", "n3"), both("n2", "n4"))...)},
			[]string{"n1", "n2", "n5"}},
		{"halves whose bridge is down",
			[]Fault{cut(slices.Concat(both("n1", "n3"), both("n1", "n4"), both("n2", "n3"), both("n2", "n4"))...), down("n5")},
			nil},
		{"more voters", []Fault{{Down: []string{"n6", "n7"}, Voters: append(five(), "n6", "n7")}, down("n1")},
			[]string{"n2", "n3", "n4", "n5"}},
		{"more voters, too many", []Fault{{Down: []string{"n6", "n7"}, Voters: append(five(), "n6", "n7")}, down("n1", "n2")},
			nil},
		{"fewer voters", []Fault{{Down: []string{"n1"}, Voters: []string{"n2", "n3", "n4", "n5"}}, down("n2")},
			[]string{"n3", "n4", "n5"}},
		{"no one can tell", []Fault{{Unclear: true}}, nil},
	} {
		t.Run(c.name, func(t *testing.T) { require.Equal(t, c.want, Serving(five(), c.faults)) })
	}
	require.Nil(t, Serving(nil, nil), "who the members are is not known")
}

// Would catch a search that misses the largest set of nodes that hear each other: it is held to one that tries all.
func TestServingIsTheLargest(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	for round := range 300 {
		var members []string
		for i := range 3 + rng.IntN(5) {
			members = append(members, fmt.Sprint("n", i+1))
		}
		var f Fault
		for _, a := range members {
			for _, b := range members {
				if a != b && rng.IntN(6) == 0 {
					f.Cut = append(f.Cut, Link{a, b})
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
				func(l Link) bool { return slices.Contains(chosen, l.From) && slices.Contains(chosen, l.To) }) {
				best = max(best, len(chosen))
			}
		}
		if 2*best <= len(members) {
			best = 0
		}
		require.Len(t, Serving(members, []Fault{f}), best, "round %d: %v", round, f.Cut)
	}
}

// overlapped is a run of five nodes under a kill and a cut that overlap from 20 s to 50 s, and all of whose operations
// succeed.
func overlapped(keep func(op history.Op) bool, faults ...Fault) Evidence {
	ops := without(load(1000, 70_000), func(op history.Op) bool { return !keep(op) })
	for ms := 20_000; ms < 50_000; ms += 500 {
		ops = append(ops, failed(read(ms, ms, ms+400, 0)), maybeWrite(ms+1, ms, int64(900_000+ms)),
			maybeCAS(ms+2, ms, 1, int64(800_000+ms)))
	}
	final := readNothing(7, 71_000, 71_010)
	final.Out = lastWritten(ops)
	return Evidence{
		Ops: append(ops, final), Faults: faults,
		Plan:         []Plan{{Fault: "kill", Count: 1, KeepsQuorum: true}, {Fault: "cut", Count: 1, KeepsQuorum: true}},
		Observations: []Observation{leading("n1", 1, 500)},
		Timeline:     Timeline{Load: at(1000), Quiet: at(70_500), Final: at(70_800), End: at(72_000)},
	}
}

// Would catch both a cluster that is accused of standing still although two faults together had taken its quorum, and
// one that stands still unseen although they had not.
func TestProgressUnderFaultsThatOverlap(t *testing.T) {
	always := func(history.Op) bool { return true }
	stalls := func(op history.Op) bool { return op.Invoke < at(20_000) || op.Invoke >= at(48_000) }
	kill := func(nodes ...string) Fault {
		f := fault("kill", 18_000, 50_000)
		f.Down = nodes
		return f
	}
	cut := func(links ...Link) Fault {
		f := fault("cut", 19_000, 49_000)
		f.Cut = links
		return f
	}
	minority := slices.Concat(both("n2", "n3"), both("n2", "n4"), both("n2", "n5"), both("n2", "n1"))
	for _, c := range []struct {
		name   string
		keep   func(history.Op) bool
		faults []Fault
		want   Verdict
		reason string
	}{
		{"all goes on", always, []Fault{kill("n1"), cut(minority...)}, Pass, ""},
		{"it stands still, and three are left", stalls, []Fault{kill("n1"), cut(minority...)}, Unavailable,
			"No operation succeeded from 20.000 s to 48.010 s although a quorum was healthy; 172 were attempted."},
		{"it stands still, and two are left", stalls, []Fault{kill("n1", "n3"), cut(minority...)}, Pass, ""},
		{"it stands still, and a fault says too little", stalls,
			[]Fault{kill("n1"), {Name: "cut", Attempt: Installed, Healing: Healed, Begun: at(19_000), From: at(19_100),
				To: at(49_000), Cleared: at(49_100), Unclear: true}}, Pass, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			report := Check(t.Context(), overlapped(c.keep, c.faults...), Options{Members: five()})
			require.Equal(t, c.want, report.Verdict, "%v", report.Reasons)
			if c.reason != "" {
				require.Equal(t, c.reason, report.Reasons[0].Text)
			}
		})
	}
}

// Would catch a hole that is none, since other faults had taken the quorum for all of a window, and a hole that is
// hidden by a moment in which they had.
func TestCoverageUnderFaultsThatOverlap(t *testing.T) {
	window := func(name string, from, to int, nodes ...string) Fault {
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
		others Fault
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
			faults := []Fault{c.others, window("kill", 30_000, 34_100, "n1")}
			slices.SortFunc(faults, func(a, b Fault) int { return int(a.Begun - b.Begun) })
			e := overlapped(c.keep, faults...)
			coverage := Cover(e, Options{Members: five()})
			require.Equal(t, c.owed, coverage.Rows[0].Owed)
			require.Len(t, coverage.Holes, c.holes, "%v", coverage.Holes)
		})
	}
}
