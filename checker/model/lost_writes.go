package model

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
)

// LostWrites describes how many acknowledged elements are missing from the last read of each key, which nodes
// acknowledged them, and when. The reason has no anomaly if none is missing. It only adds detail to a violation: the
// object checker reports a single contradiction, which does not show the extent of the loss.
func LostWrites(evidence record.Evidence) record.Reason {
	last := make(map[string]*history.Op) // by key
	for i := range evidence.Ops {
		op := &evidence.Ops[i]
		if op.F == history.Read && op.Outcome == history.OK && (last[op.Key] == nil || op.Invoke >= last[op.Key].Invoke) {
			last[op.Key] = op
		}
	}
	held := make(map[string]map[history.Value]bool)
	for key, read := range last {
		if _, list := read.Out.(history.List); !list && read.Out != nil { // a counter or a string
			delete(last, key)
		}
		held[key] = make(map[history.Value]bool)
		for _, element := range hist.Elements(read.Out) {
			held[key][element] = true
		}
	}
	var lost []*history.Op
	acknowledged, keys, nodes := 0, make(map[string]bool), make(map[string]bool)
	for i := range evidence.Ops {
		op := &evidence.Ops[i]
		if (op.F != history.Add && op.F != history.Append) || op.Outcome != history.OK || last[op.Key] == nil ||
			op.Return > last[op.Key].Invoke {
			continue
		}
		if acknowledged++; !held[op.Key][op.In] {
			lost = append(lost, op)
			keys[op.Key], nodes[cmp.Or(op.Node, "an unnamed node")] = true, true
		}
	}
	if len(lost) == 0 {
		return record.Reason{}
	}
	byEnd := func(a, b *history.Op) int { return cmp.Compare(a.Return, b.Return) }
	first, latest := slices.MinFunc(lost, byEnd).Return, slices.MaxFunc(lost, byEnd).Return
	text := fmt.Sprintf("%d of %d acknowledged elements are missing from the final reads of %s. They were acknowledged by %s, "+
		"from %s to %s", len(lost), acknowledged, hist.List(slices.Sorted(maps.Keys(keys)), 5),
		hist.List(slices.Sorted(maps.Keys(nodes)), 5), hist.Time(first), hist.Time(latest))
	if f := lastFault(evidence, latest); f != nil {
		text += fmt.Sprintf(", and %s began at %s", f.Name, hist.Time(f.Begun))
	}
	return record.Anomaly{Kind: record.AnomalyLostElements, Since: first, Count: len(lost)}.
		Reason(record.Violation, "%s.", text)
}

// lastFault returns the last verified fault that began no later than at, or nil.
func lastFault(e record.Evidence, at time.Duration) (last *record.Fault) {
	for i, f := range e.Faults {
		if f.Attempt == record.Installed && f.Begun <= at {
			last = &e.Faults[i]
		}
	}
	return last
}
