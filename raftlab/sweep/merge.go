package sweep

import (
	"encoding/binary"
	"fmt"

	"coup/raftlab/sim"
)

// empty returns the result of a sweep with no runs.
func empty(first uint64) Result {
	return Result{First: first, Failures: []Failure{}, Checks: map[string]int{}, seen: new(sim.States),
		hash: 0x9e3779b97f4a7c15}
}

// Merge combines the results of adjacent seed ranges, given in order. The outcome equals that of a single sweep over
// all the seeds with KeepGoing set, except that Took is the sum of the parts. Each part must have been run with
// Options.Traces.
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
