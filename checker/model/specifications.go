package model

import (
	"context"
	"fmt"
	"slices"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/checker/register"
	"coup/history"
)

var specifications = map[string]register.Specification{
	"set": {Initial: history.ListOf(), Step: func(state history.Value, op history.Op) (bool, history.Value) {
		held := state.(history.List).Elements()
		if op.F == history.Add {
			if slices.Contains(held, op.In) {
				return true, state
			}
			return true, sorted(append(held, op.In))
		}
		list, _ := op.Out.(history.List)
		return sorted(list.Elements()) == state, state
	}},
	"log": {Initial: history.ListOf(), Step: func(state history.Value, op history.Op) (bool, history.Value) {
		if op.F == history.Append {
			return true, history.ListOf(append(state.(history.List).Elements(), op.In)...)
		}
		list, _ := op.Out.(history.List)
		return history.ListOf(list.Elements()...) == state, state
	}},
	"counter": {Initial: history.Int(0), Step: func(state history.Value, op history.Op) (bool, history.Value) {
		if op.F == history.Add {
			return true, state.(history.Int) + op.In.(history.Int)
		}
		held, _ := op.Out.(history.Int)
		return held == state, state
	}},
	"queue": {Initial: history.ListOf(), Step: func(state history.Value, op history.Op) (bool, history.Value) {
		held := state.(history.List).Elements()
		switch {
		case op.F == history.Enqueue:
			return true, history.ListOf(append(held, op.In)...)
		case len(held) == 0:
			return op.Out == nil, state
		}
		return op.Outcome == history.Info || held[0] == op.Out, history.ListOf(held[1:]...)
	}},
	"text": {Initial: history.Text(""), Step: func(state history.Value, op history.Op) (bool, history.Value) {
		switch op.F {
		case history.Append:
			return true, state.(history.Text) + textOf(op.In)
		case history.Write:
			return true, textOf(op.In)
		}
		return textOf(op.Out) == state, state
	}},
	"registers": {Initial: history.ListOf(), Step: func(state history.Value, op history.Op) (bool, history.Value) {
		held := make(map[history.Value]history.Value)
		for _, pair := range state.(history.List).Elements() {
			both := pair.(history.List).Elements()
			held[both[0]] = both[1]
		}
		did, hasReads := effectiveMicroOps(&op)
		for _, part := range hist.Elements(did) {
			f, key, value := hist.MicroOp(part)
			if f == history.Write {
				held[key] = value
			} else if hasReads && held[key] != value {
				return false, state
			}
		}
		var pairs []history.Value
		for key, value := range held {
			pairs = append(pairs, history.ListOf(key, value))
		}
		return true, sorted(pairs)
	}},
	"mutex": {Initial: history.Absent{}, Step: func(state history.Value, op history.Op) (bool, history.Value) {
		if op.F == history.Acquire {
			return state == history.Absent{}, history.Int(op.Process)
		}
		return state == history.Value(history.Int(op.Process)), history.Absent{}
	}},
}

// textOf converts a value to a string. An absent value becomes the empty string.
func textOf(v history.Value) history.Text {
	switch v := v.(type) {
	case history.Text:
		return v
	case history.Int:
		return history.Text(hist.Value(v))
	}
	return ""
}

// effectiveMicroOps returns a transaction's micro-operations, and whether they include the values read. It uses the
// result if there is one, and otherwise the request.
func effectiveMicroOps(op *history.Op) (did history.Value, hasReads bool) {
	if op.Outcome == history.OK && op.Out != nil {
		return op.Out, true
	}
	return op.In, false
}

// registers checks that transactions that read and write several registers are strictly serializable. This requires a
// search, which may exceed its budget.
func registers(ops []history.Op) record.Finding {
	return each(ops, "stores", "", func(j *objectCheck) {
		for _, op := range j.ops {
			did, _ := effectiveMicroOps(op)
			for _, part := range hist.Elements(did) {
				if f, _, _ := hist.MicroOp(part); f != history.Read && f != history.Write {
					j.undecided = fmt.Sprintf("%s in a transaction neither reads nor writes a register", hist.Value(part))
					return
				}
			}
		}
		j.bySearch(specifications["registers"])
	})
}

// texts checks that string registers, which also support Append, are linearizable. This requires a search, which may
// exceed its budget.
func texts(ops []history.Op) record.Finding {
	return searched("texts", specifications["text"])(ops)
}

// searched returns a checker that uses only a search against spec. what is the plural noun for the objects in the
// summary.
func searched(what string, spec register.Specification) func([]history.Op) record.Finding {
	return func(ops []history.Op) record.Finding {
		return each(ops, what, "", func(j *objectCheck) { j.bySearch(spec) })
	}
}

// bySearch checks an object for which there is no faster algorithm than a search.
func (j *objectCheck) bySearch(spec register.Specification) {
	outcome, _ := spec.Search(context.Background(), effective(j.copies()), register.DefaultBudget())
	if outcome == register.Unknown {
		j.undecided = fmt.Sprintf("a search of its %d operations took too long, or too much memory", len(j.ops))
	}
	j.crossCheck(spec, outcome)
}

// effective removes the failed operations and the reads of unknown outcome, none of which has a visible effect.
func effective(ops []history.Op) []history.Op {
	return slices.DeleteFunc(ops, func(op history.Op) bool {
		return op.Outcome != history.OK && (op.Outcome != history.Info || op.F == history.Read)
	})
}

// sorted returns the elements as a list in canonical order.
func sorted(elements []history.Value) history.List {
	slices.SortFunc(elements, func(a, b history.Value) int {
		return slices.Compare([]byte(history.ListOf(a).String()), []byte(history.ListOf(b).String()))
	})
	return history.ListOf(elements...)
}
