package sweep

import (
	"encoding/binary"
	"fmt"

	"coup/raftlab/sim"
)

// empty is the result of a sweep that has not begun.
func empty(first uint64) Result {
	return Result{First: first, Failures: []Failure{}, Checks: map[string]int{}, seen: new(sim.States),
		hash: 0x9e3779b97f4a7c15}
}

// Merge makes one result of those of neighbouring ranges of seeds, in their order: the one that a single sweep of all
// of them has, if it goes on after failures. They must have their Traces. What it took is the sum.
func Merge(parts []Result) Result {
	if len(parts) == 0 {
		return empty(0)
	}
	all := empty(parts[0].First)
	for _, p := range parts {
		all.add(p)
		all.Took += p.Took
		all.seen.Add(p.Which)
		for traces := p.Traces; len(traces) >= 8; traces = traces[8:] {
			all.trace(binary.BigEndian.Uint64(traces))
		}
	}
	all.Hash, all.States = fmt.Sprintf("%016x", all.hash), all.seen.Count()
	return all
}
