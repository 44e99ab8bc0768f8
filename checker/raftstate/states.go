package raftstate

import (
	"fmt"
	"slices"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/internal/format"
)

// state is the first observation at one applied index, and the nodes that have reported that index.
type state struct {
	record.Observation
	nodes map[string]bool
}

// States checks that nodes that have applied the log up to the same entry have the same state (Raft paper, figure 3:
// State Machine Safety). It compares the hash that each node reports with its applied index.
func States(observations []record.Observation) record.Finding {
	finding := record.Finding{}
	first := map[uint64]*state{} // by position
	compared := 0
	reported := map[string]bool{}
	var differing [][2]record.Observation
	for _, o := range observations {
		position := o.HashPosition()
		if position == 0 {
			continue
		}
		was := first[position]
		if was == nil {
			first[position] = &state{o, map[string]bool{o.Node: true}}
			continue
		}
		if !was.nodes[o.Node] {
			was.nodes[o.Node] = true
			compared++
		}
		if pair := was.Node + " " + o.Node; o.State != was.State && !reported[pair] {
			reported[pair] = true
			differing = append(differing, [2]record.Observation{was.Observation, o})
		}
	}
	odd := oddNode(differing)
	for _, pair := range differing {
		a, b := pair[0], pair[1]
		nodes, remark := []string{a.Node, b.Node}, ""
		if odd != "" {
			nodes, remark = []string{odd}, " The other nodes differ only from "+odd+"."
		}
		finding.Add(contradiction(record.AnomalyDivergentState, a.Time, b.Time, nodes...),
			"After applying entry %d, %s had state hash %.200s at %s, but %s had %.200s at %s.%s", a.HashPosition(), a.Node,
			a.State, hist.Time(a.Time), b.Node, b.State, hist.Time(b.Time), remark)
	}
	finding.Skipped = compared == 0
	finding.Summary = fmt.Sprintf("compared state hashes of two nodes %s; %d differed.", format.Of(compared, "time"),
		len(finding.Broken))
	return finding
}

// oddNode returns the node that is in every pair, or "" unless there is exactly one.
func oddNode(pairs [][2]record.Observation) string {
	if len(pairs) == 0 {
		return ""
	}
	common := slices.Compact([]string{pairs[0][0].Node, pairs[0][1].Node})
	for _, pair := range pairs {
		common = slices.DeleteFunc(common, func(node string) bool { return node != pair[0].Node && node != pair[1].Node })
	}
	if len(common) != 1 || len(pairs) == 1 {
		return ""
	}
	return common[0]
}
