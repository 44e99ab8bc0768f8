package raftstate

import (
	"fmt"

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
// State Machine Safety). It compares the hash that each node reports with its applied index, which covers the applied
// entries and their results.
func States(observations []record.Observation) record.Finding {
	finding := record.Finding{}
	first := map[uint64]*state{} // by position
	compared := 0
	reported := map[string]bool{}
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
			finding.Add(contradiction(record.AnomalyDivergentState, was.Time, o.Time, was.Node, o.Node),
				"After applying entry %d, %s had state hash %016x at %s, but %s had %016x at %s.", position, was.Node,
				was.State, hist.Time(was.Time), o.Node, o.State, hist.Time(o.Time))
		}
	}
	finding.Skipped = compared == 0
	finding.Summary = fmt.Sprintf("compared state hashes of two nodes %s; %d differed.", format.Of(compared, "time"),
		len(finding.Broken))
	return finding
}
