package model

import (
	"cmp"
	"fmt"
	"slices"

	"coup/checker/internal/hist"
	"coup/history"
)

// ofValues lists the models that support an initial value.
var ofValues = []string{Register, Transactions, "registers", "text", "counter", "bank", "transfers"}

// CanBegin returns an error if objects of the model cannot have first as their initial value.
func CanBegin(model string, first history.Value) error {
	if !slices.Contains(ofValues, model) {
		return fmt.Errorf("a %s has no initial value; only registers, transactions, counters and texts have one", model)
	}
	if _, number := first.(history.Int); !number && slices.Contains([]string{"counter", "bank", "transfers"}, model) {
		return fmt.Errorf("a %s holds integers, not %s", model, hist.Value(first))
	}
	return nil
}

// WithInitialValues prepends synthetic writes that give each object the initial value first. The register checker
// does that by itself.
func WithInitialValues(ops []history.Op, model string, first history.Value) []history.Op {
	if first == nil || len(ops) == 0 {
		return ops
	}
	if model == "transfers" {
		ops, _ = ofTransfers(ops)
	}
	var writes []history.Op
	for _, key := range hist.ByKey(ops) {
		switch model {
		case "text":
			writes = append(writes, hist.InitialWrite(history.Write, key.Key, first))
		case "counter":
			writes = append(writes, hist.InitialWrite(history.Add, key.Key, first))
		case "registers", "bank", "transfers":
			write, f := hist.InitialWrite(history.Txn, key.Key, nil), "w"
			if model != "registers" {
				f = "add"
			}
			write.In = history.ListOf(writesTo(key.Ops, f, first)...)
			write.Out = write.In
			writes = append(writes, write)
		}
	}
	return append(writes, ops...)
}

// writesTo returns a micro-operation f with the given value for each register or account that the transactions access.
func writesTo(ops []history.Op, f string, value history.Value) (writes []history.Value) {
	named := make(map[history.Value]bool)
	for _, op := range ops {
		for _, part := range hist.Elements(op.In) {
			if _, register, _ := hist.MicroOp(part); register != nil && !named[register] {
				named[register] = true
				writes = append(writes, history.ListOf(history.Text(f), register, value))
			}
		}
	}
	return writes
}

// ObservedInitialValue returns the value that registers were observed to hold before their first write. It returns nil
// unless there is exactly one such value.
func ObservedInitialValue(ops []history.Op) (only history.Value) {
	type finding struct {
		register any
		value    history.Value
		op       *history.Op
	}
	var found []finding
	written := make(map[any]*history.Op) // each register's earliest write
	write := func(register any, op *history.Op) {
		if first := written[register]; op.Outcome != history.Fail && (first == nil || op.Invoke < first.Invoke) {
			written[register] = op
		}
	}
	for _, op := range hist.Pointers(ops) {
		switch op.F {
		case history.Read:
			found = append(found, finding{op.Key, op.Out, op})
		case history.Write, history.CAS:
			write(op.Key, op)
			old, _ := hist.Arguments(op)
			found = append(found, finding{op.Key, old, op})
		case history.Txn:
			wrote := make(map[any]bool)
			for _, part := range hist.Elements(cmp.Or(op.Out, op.In)) {
				f, key, value := hist.MicroOp(part)
				if register := any([2]any{op.Key, key}); f == history.Write {
					write(register, op)
					wrote[register] = true
				} else if f == history.Read && !wrote[register] {
					found = append(found, finding{register, value, op})
				}
			}
		}
	}
	for _, a := range found {
		first := written[a.register]
		late := first != nil && first != a.op && a.op.Return >= first.Invoke
		if a.op.Outcome != history.OK || a.value == nil || a.value == (history.Absent{}) || late || a.value == only {
			continue
		}
		if only != nil {
			return nil
		}
		only = a.value
	}
	return only
}
