package progress

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
)

func TestAnotherInjectionDoesNotHideAnOutage(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*record.Evidence)
		want   string
	}{
		"progress under both": {func(*record.Evidence) {}, ""},
		"nothing succeeds without n1": {func(e *record.Evidence) { refuse(e, 10_050, 14_000) },
			"changes succeeded from 10.100 s"},
		"only reads succeed without n1": {func(e *record.Evidence) {
			refuse(e, 10_050, 14_000, history.Write, history.CAS)
		}, "changes"},
		"no read succeeds without n1": {func(e *record.Evidence) { refuse(e, 10_050, 14_000, history.Read) },
			"reads succeeded"},
		"a slow failover":          {func(e *record.Evidence) { refuse(e, 10_050, 13_500) }, ""},
		"the outage began earlier": {func(e *record.Evidence) { refuse(e, 7000, 14_000) }, ""},
		"progress without n1 later": {func(e *record.Evidence) {
			refuse(e, 10_050, 14_000)
			e.Faults[1].Targets = []string{"n1"}
		}, ""},
		"progress without another leader": {func(e *record.Evidence) {
			refuse(e, 10_050, 14_000)
			e.Observations = []record.Observation{leading("n1", 1, 500), leading("n2", 2, 15_000)}
		}, ""},
		"progress only without a follower": {func(e *record.Evidence) {
			refuse(e, 10_050, 14_000)
			e.Observations = []record.Observation{leading("n1", 1, 500)}
		}, "changes succeeded"},
		"the machine stalled": {func(e *record.Evidence) {
			refuse(e, 10_050, 14_000)
			e.Stalls = []record.Span{{From: at(11_000), To: at(13_000)}}
		}, ""},
		"the window was brief on purpose": {func(e *record.Evidence) {
			refuse(e, 10_050, 14_000)
			e.Faults[0].Brief = true
		}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			e := twoKills()
			c.change(&e)
			require.Empty(t, Cover(e, Options{}).Holes, "the sums hide it")
			gaps := strings.Join(UnprovenRecoveries(e, Options{}), "")
			require.Contains(t, gaps, c.want)
			require.Equal(t, c.want == "", gaps == "", gaps)
		})
	}
}

func TestAClientThatFollowsRedirectsIsNoCoverageGap(t *testing.T) {
	options := Options{Members: []string{"n1", "n2", "n3"}, SelfContained: true}
	f := fault("split", 10_000, 14_000)
	f.Cut, f.Severs = []record.Link{{From: "n3", To: "n1"}, {From: "n1", To: "n3"}, {From: "n3", To: "n2"},
		{From: "n2", To: "n3"}}, true
	ops := []history.Op{write(1, 11_000, 11_010, 7), read(2, 12_000, 12_010, 7)}
	ops[0].Node, ops[1].Node = "n1", "n3" // n3 redirects to n1 until it notices the partition
	for range 5 {
		require.NotEmpty(t, BypassedPartitions(record.Evidence{Ops: ops, Faults: []record.Fault{f}}, options))
		refused := read(2, 13_000, 13_010, 7)
		refused.Node, refused.Outcome, refused.Error = "n3", history.Fail, "no leader"
		ops = append(ops, refused)
	}
	require.Empty(t, BypassedPartitions(record.Evidence{Ops: ops, Faults: []record.Fault{f}}, options))
	require.True(t, RequestsWereRerouted(record.Evidence{Ops: ops, Faults: []record.Fault{f}}, options))
	require.False(t, RequestsWereRerouted(record.Evidence{Ops: ops[1:], Faults: []record.Fault{f}}, options))
	overlapping := []record.Fault{f, fault("kill-leader", 12_500, 13_500)}
	require.NotEmpty(t, BypassedPartitions(record.Evidence{Ops: ops, Faults: overlapping}, options),
		"the kill explains them")
}

func TestDataMustNotCrossAPartition(t *testing.T) {
	options := Options{Members: []string{"n1", "n2", "n3"}, SelfContained: true}
	isolated := []record.Link{{From: "n3", To: "n1"}, {From: "n1", To: "n3"}, {From: "n3", To: "n2"},
		{From: "n2", To: "n3"}}
	gaps := func(cut []record.Link, options Options, writer, reader string) string {
		f := fault("split", 10_000, 14_000)
		f.Cut, f.Severs = cut, true
		ops := []history.Op{write(1, 11_000, 11_010, 7), read(2, 12_000, 12_010, 7)}
		ops[0].Node, ops[1].Node = writer, reader
		return fmt.Sprint(BypassedPartitions(record.Evidence{Ops: ops, Faults: []record.Fault{f}}, options))
	}
	require.Contains(t, gaps(isolated, options, "n1", "n3"), "was read from n3")
	require.Contains(t, gaps(isolated, options, "n3", "n3"), "Only n3 ever served")
	require.Equal(t, "[]", gaps(isolated, options, "n1", "n2"))
	require.Equal(t, "[]", gaps(isolated, options, "n1", "n1"), "the leader of the majority")
	require.Equal(t, "[]", gaps(isolated[:2], options, "n1", "n3"), "n2 relays")
	require.Equal(t, "[]", gaps([]record.Link{{From: "n3", To: "n1"}, {From: "n3", To: "n2"}}, options, "n1", "n3"),
		"n3 still receives")
	options.SelfContained = false
	require.Equal(t, "[]", gaps(isolated, options, "n1", "n3"), "a service relays")
}
