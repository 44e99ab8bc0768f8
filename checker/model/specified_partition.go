package model

import (
	"cmp"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"

	"coup/history"
)

// partition splits the operations on a key with the model's Partition or PartitionEvent, if it has one.
func (g *guard) partition(ops []history.Op) (parts [][]history.Op) {
	function, split := "Partition", g.partitionOperations
	switch m := g.spec.Model; {
	case len(ops) == 0 || m.Partition == nil && m.PartitionEvent == nil:
		return [][]history.Op{ops}
	case m.Partition == nil:
		function, split = "PartitionEvent", g.partitionEvents
	}
	defer g.catch(function)
	kept := map[int]bool{}
	for _, positions := range split(ops) {
		slices.Sort(positions)
		var part []history.Op
		for _, i := range slices.Compact(positions) {
			if i < 0 || i >= len(ops) {
				g.fail("changed an operation in %s: return the operations as they were passed", function)
				return nil
			}
			part, kept[i] = append(part, ops[i]), true
		}
		parts = append(parts, part)
	}
	if len(kept) < len(ops) {
		g.fail("dropped %d operations in %s, so they would not be checked", len(ops)-len(kept), function)
	}
	return parts
}

// partitionOperations returns the positions in ops of each part's operations, with -1 for one that is not there.
func (g *guard) partitionOperations(ops []history.Op) (parts [][]int) {
	all := make([]porcupine.Operation, len(ops))
	for i, op := range ops {
		in, out := inputAndOutput(op)
		all[i] = porcupine.Operation{ClientId: op.Process, Input: in, Output: out, Call: int64(op.Invoke),
			Return: int64(op.Return), Metadata: i}
	}
	for _, group := range g.spec.Model.Partition(slices.Clone(all)) {
		var positions []int
		for _, o := range group {
			i, marked := o.Metadata.(int)
			if !marked { // Partition built a copy
				i = slices.IndexFunc(all, func(p porcupine.Operation) bool {
					return p.Call == o.Call && p.Return == o.Return && p.Input == o.Input
				})
			}
			if i >= 0 && i < len(all) && (all[i].Input != o.Input || all[i].Output != o.Output) {
				i = -1 // Step would get the original, which it may not expect
			}
			positions = append(positions, i)
		}
		parts = append(parts, positions)
	}
	return parts
}

// partitionEvents is like partitionOperations, but lists each position once per event.
func (g *guard) partitionEvents(ops []history.Op) (parts [][]int) {
	events := make([]porcupine.Event, 2*len(ops))
	for i, op := range ops {
		in, out := inputAndOutput(op)
		events[i] = porcupine.Event{ClientId: op.Process, Kind: porcupine.CallEvent, Value: in, Id: i}
		events[len(ops)+i] = porcupine.Event{ClientId: op.Process, Kind: porcupine.ReturnEvent, Value: out, Id: i}
	}
	timeOf := func(e porcupine.Event) time.Duration {
		if e.Kind == porcupine.CallEvent {
			return ops[e.Id].Invoke
		}
		return ops[e.Id].Return
	}
	slices.SortStableFunc(events, func(a, b porcupine.Event) int { return cmp.Compare(timeOf(a), timeOf(b)) })
	for _, group := range g.spec.Model.PartitionEvent(events) {
		var positions []int
		for _, e := range group {
			if e.Id >= 0 && e.Id < len(ops) {
				if in, out := inputAndOutput(ops[e.Id]); e.Value != in && e.Value != out {
					e.Id = -1
				}
			}
			positions = append(positions, e.Id)
		}
		parts = append(parts, positions)
	}
	return parts
}
