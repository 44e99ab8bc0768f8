package checker

import (
	"fmt"
	"strings"

	"coup/history"
)

// stepRegister is the sequential specification of a register. It reports whether the operation can have its recorded
// result in this state, and returns the next state. The initial state is Absent. An operation of unknown outcome is
// always allowed, and takes effect if it can.
func stepRegister(held history.Value, op history.Op) (bool, history.Value) {
	old, wanted := changes(&op)
	switch {
	case op.F == history.Read:
		return op.Outcome != history.OK || held == found(op.Out), held
	case op.F == history.Write:
		return true, wanted
	case op.Outcome == history.OK:
		return old == nil || held == old, wanted
	case op.Outcome == history.Fail:
		return held != old && (op.Held == nil || held == op.Held), held
	case old == nil || held == old:
		return true, wanted
	}
	return true, held
}

// found converts the result of a read to a register state: nil becomes Absent.
func found(v history.Value) history.Value {
	if v == nil {
		return history.Absent{}
	}
	return v
}

// changes returns the value that an operation expects, if it is a cas, and the value that it writes. Each is nil if
// there is none.
func changes(op *history.Op) (old, wanted history.Value) {
	if op.F == history.Delete {
		return nil, history.Absent{}
	}
	switch in := op.In.(type) {
	case history.Pair:
		return history.Int(in[0]), history.Int(in[1])
	case history.Change:
		return in.Old, in.New
	}
	return nil, op.In
}

// after returns the register's value after the operation took effect. present is false for a read that found the key
// absent.
func after(op history.Op) (held history.Value, present bool) {
	if op.F == history.Read {
		return op.Out, op.Out != nil
	}
	_, held = changes(&op)
	return held, true
}

// isMismatch reports whether op is a cas that failed because the register held a different value.
func isMismatch(op history.Op) bool {
	return op.F == history.CAS && op.Outcome == history.Fail && strings.HasPrefix(op.Error, history.ErrorMismatch)
}

// describe returns a clause with an operation's process, action, node and times.
func describe(op history.Op) string {
	switch {
	case op.Process == nobody:
		return action(op)
	case op.Outcome == history.Info:
		return fmt.Sprintf("%s, from %s on", action(op), clock(op.Invoke))
	}
	return fmt.Sprintf("%s, %s to %s", action(op), clock(op.Invoke), clock(op.Return))
}

// action is like describe, without the times.
func action(op history.Op) string {
	if op.Process == nobody {
		return fmt.Sprintf("it held %s at first", shown(op.In))
	}
	var did string
	switch op.F {
	case history.Read:
		did = fmt.Sprintf("read %s", shown(op.Out))
		if op.ByLease {
			did += " by lease"
		}
		if op.Outcome != history.OK {
			did = "tried to read"
		}
	case history.Write:
		did = fmt.Sprintf("wrote %s", shown(op.In))
	case history.Delete:
		did = "deleted the key"
	case history.CAS:
		old, wanted := changes(&op)
		if did = fmt.Sprintf("changed %s to %s", shown(old), shown(wanted)); old == nil {
			did = fmt.Sprintf("changed it to %s", shown(wanted))
		}
		if isMismatch(op) {
			held := "another value"
			if op.Held != nil {
				held = shown(op.Held)
			}
			did = fmt.Sprintf("could not change %s to %s, because it held %s,", shown(old), shown(wanted), held)
		}
	}
	if op.Outcome == history.Info {
		did = "perhaps " + did
	}
	return fmt.Sprintf("process %d %s%s", op.Process, did, through(" through", op))
}

// through returns the preposition followed by the operation's node, or "" if the history does not name nodes.
func through(preposition string, op history.Op) string {
	if op.Node == "" {
		return ""
	}
	return preposition + " " + op.Node
}

// shown formats a value for display.
func shown(v history.Value) string {
	switch v := v.(type) {
	case history.Int:
		return fmt.Sprint(int64(v))
	case history.Text:
		return fmt.Sprintf("%q", string(v))
	case history.List:
		return v.String()
	}
	return "nothing"
}

// keyOps holds the operations on one key.
type keyOps struct {
	key string
	ops []history.Op
}

// byKey groups operations by key, in order of each key's first use.
func byKey(ops []history.Op) []keyOps {
	var keys []keyOps
	at := make(map[string]int)
	key := make([]int32, len(ops)) // index in keys for each operation
	var count []int
	for i := range ops {
		k, known := at[ops[i].Key]
		if !known {
			k = len(keys)
			at[ops[i].Key] = k
			keys, count = append(keys, keyOps{key: ops[i].Key}), append(count, 0)
		}
		key[i] = int32(k)
		count[k]++
	}
	for i := range ops {
		of := &keys[key[i]]
		if of.ops == nil {
			of.ops = make([]history.Op, 0, count[key[i]])
		}
		of.ops = append(of.ops, ops[i])
	}
	return keys
}
