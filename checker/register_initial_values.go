package checker

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"coup/history"
)

// nobody is the process of synthetic operations, such as the write that gives an object its initial value.
const nobody = math.MinInt

// initially returns the synthetic write of an initial value. It completes before every real operation.
func initially(f history.F, key string, value history.Value) history.Op {
	return history.Op{Index: -2, Process: nobody, F: f, Key: key, In: value, Invoke: -2, Return: -1, Outcome: history.OK}
}

// ofValues lists the models that support an initial value.
var ofValues = []string{Register, Transactions, "registers", "text", "counter", "bank", "transfers"}

// CanBegin returns an error if objects of the model cannot have first as their initial value.
func CanBegin(model string, first history.Value) error {
	if !slices.Contains(ofValues, model) {
		return fmt.Errorf("it is for registers and transactions, not for a %s; counters and texts have it, too", model)
	}
	if _, number := first.(history.Int); !number && slices.Contains([]string{"counter", "bank", "transfers"}, model) {
		return fmt.Errorf("a %s holds integers, not %s", model, shown(first))
	}
	return nil
}

// canBegin calls CanBegin for the models of all objects in a history.
func canBegin(options Options, ops []history.Op) error {
	if options.Initial == nil {
		return nil
	}
	for name := range byModel(ops, options.Model) {
		if err := CanBegin(name, options.Initial); err != nil {
			return fmt.Errorf("--initial: %w", err)
		}
	}
	return nil
}

// begun prepends synthetic writes that give each object the initial value first.
func begun(ops []history.Op, model string, first history.Value) []history.Op {
	if first == nil || len(ops) == 0 {
		return ops
	}
	if model == "transfers" {
		ops, _ = ofTransfers(ops)
	}
	var writes []history.Op
	for _, key := range byKey(ops) {
		switch model {
		case Register, "text":
			writes = append(writes, initially(history.Write, key.key, first))
		case "counter":
			writes = append(writes, initially(history.Add, key.key, first))
		case "registers", "bank", "transfers":
			write, f := initially(history.Txn, key.key, nil), "w"
			if model != "registers" {
				f = "add"
			}
			write.In = history.ListOf(writesTo(key.ops, f, first)...)
			write.Out = write.In
			writes = append(writes, write)
		}
	}
	return append(writes, ops...)
}

// counted returns the number of operations, excluding synthetic ones.
func counted(ops []history.Op) (n int) {
	for i := range ops {
		if ops[i].Process != nobody {
			n++
		}
	}
	return n
}

// writesTo returns a micro-operation f with the given value for each register or account that the transactions access.
func writesTo(ops []history.Op, f string, value history.Value) (writes []history.Value) {
	named := make(map[history.Value]bool)
	for _, op := range ops {
		for _, part := range parts(op.In) {
			if _, register, _ := microOp(part); register != nil && !named[register] {
				named[register] = true
				writes = append(writes, history.ListOf(history.Text(f), register, value))
			}
		}
	}
	return writes
}

// parts returns the elements of a list, such as the micro-operations of a transaction, or nil if v is not a list.
func parts(v history.Value) []history.Value {
	list, _ := v.(history.List)
	return list.Elements()
}

// unwritten returns the value that registers were observed to hold before their first write. It returns nil unless
// there is exactly one such value.
func unwritten(ops []history.Op) (only history.Value) {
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
	for _, op := range pointers(ops) {
		switch op.F {
		case history.Read:
			found = append(found, finding{op.Key, op.Out, op})
		case history.Write, history.CAS:
			write(op.Key, op)
			old, _ := changes(op)
			found = append(found, finding{op.Key, old, op})
		case history.Txn:
			wrote := make(map[any]bool)
			for _, part := range parts(cmp.Or(op.Out, op.In)) {
				f, key, value := microOp(part)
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

// suggest adds a hint to use --initial if an initial value may explain the violation.
func (r *Report) suggest(ops []history.Op, options Options) {
	if r.Verdict != Violation || options.Initial != nil {
		return
	}
	if first := unwritten(ops); first != nil {
		hint := fmt.Sprintf("If registers held %s when the history began, say so: --initial %[1]s", shown(first))
		r.Reasons[0].Details = slices.Insert(r.Reasons[0].Details, 0, hint)
	}
}
