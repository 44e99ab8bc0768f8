package checker

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"coup/history"
)

// A specification is the sequential specification of a data type. Its states are history.Values, so that they can be
// compared.
type specification struct {
	initial history.Value
	// step reports whether an operation that took effect can have its recorded result in this state, and returns the
	// next state.
	step func(state history.Value, op history.Op) (bool, history.Value)
}

var specifications = map[string]specification{
	Register: {history.Absent{}, stepRegister},
	"set": {history.ListOf(), func(state history.Value, op history.Op) (bool, history.Value) {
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
	"log": {history.ListOf(), func(state history.Value, op history.Op) (bool, history.Value) {
		if op.F == history.Append {
			return true, history.ListOf(append(state.(history.List).Elements(), op.In)...)
		}
		list, _ := op.Out.(history.List)
		return history.ListOf(list.Elements()...) == state, state
	}},
	"counter": {history.Int(0), func(state history.Value, op history.Op) (bool, history.Value) {
		if op.F == history.Add {
			return true, state.(history.Int) + op.In.(history.Int)
		}
		held, _ := op.Out.(history.Int)
		return held == state, state
	}},
	"queue": {history.ListOf(), func(state history.Value, op history.Op) (bool, history.Value) {
		held := state.(history.List).Elements()
		switch {
		case op.F == history.Enqueue:
			return true, history.ListOf(append(held, op.In)...)
		case len(held) == 0:
			return op.Out == nil, state
		}
		return op.Outcome == history.Info || held[0] == op.Out, history.ListOf(held[1:]...)
	}},
	"text": {history.Text(""), func(state history.Value, op history.Op) (bool, history.Value) {
		switch op.F {
		case history.Append:
			return true, state.(history.Text) + textOf(op.In)
		case history.Write:
			return true, textOf(op.In)
		}
		return textOf(op.Out) == state, state
	}},
	"registers": {history.ListOf(), func(state history.Value, op history.Op) (bool, history.Value) {
		held := make(map[history.Value]history.Value)
		for _, pair := range state.(history.List).Elements() {
			both := pair.(history.List).Elements()
			held[both[0]] = both[1]
		}
		did, told := didOf(&op)
		for _, part := range parts(did) {
			f, key, value := microOp(part)
			if f == history.Write {
				held[key] = value
			} else if told && held[key] != value {
				return false, state
			}
		}
		var pairs []history.Value
		for key, value := range held {
			pairs = append(pairs, history.ListOf(key, value))
		}
		return true, sorted(pairs)
	}},
	"mutex": {history.Absent{}, func(state history.Value, op history.Op) (bool, history.Value) {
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
		return history.Text(shown(v))
	}
	return ""
}

// didOf returns a transaction's micro-operations, and whether they include the values read. It uses the result if there
// is one, and otherwise the request.
func didOf(op *history.Op) (did history.Value, told bool) {
	if op.Outcome == history.OK && op.Out != nil {
		return op.Out, true
	}
	return op.In, false
}

// microOp parses a micro-operation of a transaction, such as ["write",key,value], ["read",key,value] or
// ["add",key,value]. It also accepts Jepsen's spellings.
func microOp(part history.Value) (f history.F, key, value history.Value) {
	list, _ := part.(history.List)
	parts := list.Elements()
	if len(parts) != 3 {
		return "", nil, nil
	}
	switch name, _ := parts[0].(history.Text); strings.TrimPrefix(string(name), ":") {
	case "w", "write":
		f = history.Write
	case "r", "read":
		f = history.Read
	case "add":
		f = history.Add
	case "append":
		f = history.Append
	}
	return f, parts[1], parts[2]
}

// Registers checks that transactions that read and write several registers are strictly serializable. This requires a
// search, which may exceed its budget.
func Registers(ops []history.Op) Finding {
	return each(ops, "stores", "", func(j *judgement) {
		for _, op := range j.ops {
			did, _ := didOf(op)
			for _, part := range parts(did) {
				if f, _, _ := microOp(part); f != history.Read && f != history.Write {
					j.unsure = fmt.Sprintf("%s in a transaction neither reads nor writes a register", shown(part))
					return
				}
			}
		}
		j.bySearch(specifications["registers"])
	})
}

// Texts checks that string registers, which also support Append, are linearizable. This requires a search, which may
// exceed its budget.
func Texts(ops []history.Op) Finding {
	return searched("texts", specifications["text"])(ops)
}

// searched returns a checker that uses only a search against spec. what is the plural noun for the objects in the
// summary.
func searched(what string, spec specification) func([]history.Op) Finding {
	return func(ops []history.Op) Finding {
		return each(ops, what, "", func(j *judgement) { j.bySearch(spec) })
	}
}

// bySearch checks an object for which there is no faster algorithm than a search.
func (j *judgement) bySearch(spec specification) {
	outcome, _ := spec.search(context.Background(), effective(j.copies()), Options{}.withDefaults().budget())
	if outcome == Unknown {
		j.unsure = fmt.Sprintf("a search of its %d operations took too long, or too much memory", len(j.ops))
	}
	j.referee(spec, outcome)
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
