package checker

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/history"
)

// twoKills is a run without a gap in which a fault of one type kills n1 from 10 to 14 s and n2 from 20 to 24 s.
func twoKills() Evidence {
	e := Evidence{
		Ops:          load(1000, 30_000),
		Faults:       []Fault{fault("kill", 10_000, 14_000), fault("kill", 20_000, 24_000)},
		Plan:         []Plan{{Fault: "kill", Count: 2, KeepsQuorum: true}},
		Observations: []Observation{{Node: "n1"}, {Node: "n2"}, {Node: "n3"}},
		Timeline:     Timeline{Load: at(1000), Quiet: at(30_000), End: at(31_000)},
	}
	e.Faults[0].Killed = []string{"n1"}
	e.Faults[1].ID, e.Faults[1].Targets, e.Faults[1].Killed = 1, []string{"n2"}, []string{"n2"}
	return e
}

// refuse makes the operations fail that began from one time to another, in milliseconds, or only those of some kinds.
func refuse(e *Evidence, from, to int, only ...history.F) {
	for i, op := range e.Ops {
		if op.Invoke >= at(from) && op.Invoke <= at(to) && (only == nil || slices.Contains(only, op.F)) {
			e.Ops[i].Outcome, e.Ops[i].Error = history.Fail, "refused"
		}
	}
}

func TestAnotherInjectionDoesNotHideAnOutage(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*Evidence)
		want   string
	}{
		"progress under both":         {func(*Evidence) {}, ""},
		"nothing succeeds without n1": {func(e *Evidence) { refuse(e, 10_050, 14_000) }, "changes succeeded from 10.100 s"},
		"only reads succeed without n1": {func(e *Evidence) {
			refuse(e, 10_050, 14_000, history.Write, history.CAS)
		}, "changes"},
		"no read succeeds without n1": {func(e *Evidence) { refuse(e, 10_050, 14_000, history.Read) }, "reads succeeded"},
		"a slow failover":             {func(e *Evidence) { refuse(e, 10_050, 13_500) }, ""},
		"the outage began earlier":    {func(e *Evidence) { refuse(e, 7000, 14_000) }, ""},
		"progress without n1 later": {func(e *Evidence) {
			refuse(e, 10_050, 14_000)
			e.Faults[1].Targets = []string{"n1"}
		}, ""},
		"progress without another leader": {func(e *Evidence) {
			refuse(e, 10_050, 14_000)
			e.Observations = []Observation{leading("n1", 1, 500), leading("n2", 2, 15_000)}
		}, ""},
		"progress only without a follower": {func(e *Evidence) {
			refuse(e, 10_050, 14_000)
			e.Observations = []Observation{leading("n1", 1, 500)}
		}, "changes succeeded"},
		"the machine stalled": {func(e *Evidence) {
			refuse(e, 10_050, 14_000)
			e.Stalls = []Span{{at(11_000), at(13_000)}}
		}, ""},
		"the window was brief on purpose": {func(e *Evidence) {
			refuse(e, 10_050, 14_000)
			e.Faults[0].Brief = true
		}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			e := twoKills()
			c.change(&e)
			require.Empty(t, Cover(e, Options{}).Holes, "the sums hide it")
			gaps := strings.Join(unrecovered(e, Options{}), "")
			require.Contains(t, gaps, c.want)
			require.Equal(t, c.want == "", gaps == "", gaps)
		})
	}
}

func TestFaultsThatTestedNothingAreNotCounted(t *testing.T) {
	again := func(e *Evidence) { e.Faults[1].Targets, e.Faults[1].Killed = []string{"n1"}, []string{"n1"} }
	for name, c := range map[string]struct {
		change                           func(*Evidence)
		installed, missed, indeterminate int
	}{
		"the node served between two kills": {again, 2, 0, 0},
		"no change was acknowledged between them": {func(e *Evidence) {
			again(e)
			refuse(e, 13_000, 21_000, history.Write, history.CAS)
		}, 1, 1, 0},
		"only other nodes served between them": {func(e *Evidence) {
			again(e)
			e.Observations = append(e.Observations, Observation{Node: "n1", Time: at(11_000), Error: "unreachable"})
			for i := range e.Ops {
				e.Ops[i].Node = "n2"
			}
		}, 1, 1, 0},
		"a step timed out": {func(e *Evidence) { e.Faults[1].StepError = "context deadline exceeded" }, 1, 0, 1},
		"a step timed out while the machine stalled": {func(e *Evidence) {
			e.Faults[1].StepError, e.Stalls = "context deadline exceeded", []Span{{at(21_000), at(23_000)}}
		}, 1, 1, 0},
	} {
		t.Run(name, func(t *testing.T) {
			e := twoKills()
			c.change(&e)
			report := Judge(t.Context(), e, Options{})
			count := report.Faults[0]
			require.Equal(t, []int{c.installed, c.missed, c.indeterminate},
				[]int{count.Installed, count.Missed, count.Indeterminate})
			require.Equal(t, c.installed, report.Coverage.Rows[0].Windows)
			require.Len(t, report.Coverage.Holes, c.indeterminate)
		})
	}
}

func TestAClientThatFollowsRedirectsIsNoCoverageGap(t *testing.T) {
	options := Options{Members: []string{"n1", "n2", "n3"}, SelfContained: true}
	f := fault("split", 10_000, 14_000)
	f.Cut, f.Severs = []Link{{"n3", "n1"}, {"n1", "n3"}, {"n3", "n2"}, {"n2", "n3"}}, true
	ops := []history.Op{write(1, 11_000, 11_010, 7), read(2, 12_000, 12_010, 7)}
	ops[0].Node, ops[1].Node = "n1", "n3" // n3 redirects to n1 until it notices the partition
	for range 5 {
		require.NotEmpty(t, bypassedPartitions(Evidence{Ops: ops, Faults: []Fault{f}}, options))
		refused := read(2, 13_000, 13_010, 7)
		refused.Node, refused.Outcome, refused.Error = "n3", history.Fail, "no leader"
		ops = append(ops, refused)
	}
	require.Empty(t, bypassedPartitions(Evidence{Ops: ops, Faults: []Fault{f}}, options))
	overlapping := []Fault{f, fault("kill-leader", 12_500, 13_500)}
	require.NotEmpty(t, bypassedPartitions(Evidence{Ops: ops, Faults: overlapping}, options), "the kill explains them")
}

func TestDataMustNotCrossAPartition(t *testing.T) {
	options := Options{Members: []string{"n1", "n2", "n3"}, SelfContained: true}
	isolated := []Link{{"n3", "n1"}, {"n1", "n3"}, {"n3", "n2"}, {"n2", "n3"}}
	gaps := func(cut []Link, options Options, writer, reader string) string {
		f := fault("split", 10_000, 14_000)
		f.Cut, f.Severs = cut, true
		ops := []history.Op{write(1, 11_000, 11_010, 7), read(2, 12_000, 12_010, 7)}
		ops[0].Node, ops[1].Node = writer, reader
		return fmt.Sprint(bypassedPartitions(Evidence{Ops: ops, Faults: []Fault{f}}, options))
	}
	require.Contains(t, gaps(isolated, options, "n1", "n3"), "was read from n3")
	require.Contains(t, gaps(isolated, options, "n3", "n3"), "Only n3 ever served")
	require.Equal(t, "[]", gaps(isolated, options, "n1", "n2"))
	require.Equal(t, "[]", gaps(isolated, options, "n1", "n1"), "the leader of the majority")
	require.Equal(t, "[]", gaps(isolated[:2], options, "n1", "n3"), "n2 relays")
	require.Equal(t, "[]", gaps([]Link{{"n3", "n1"}, {"n3", "n2"}}, options, "n1", "n3"), "n3 still receives")
	options.SelfContained = false
	require.Equal(t, "[]", gaps(isolated, options, "n1", "n3"), "a service relays")
}
