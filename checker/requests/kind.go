// Package requests holds the table of obligations: the kinds of requests, by node, operation and key, that have not
// succeeded for a while. The health probe asks it whether the next fault may begin, and the checker what is overdue.
package requests

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"coup/checker/txn"
	"coup/history"
	"coup/workload/sqlspec"
)

// A Kind is a set of requests that a system may refuse while it serves all others. If it is Narrow, one of Key,
// Class, Form and Value is set.
type Kind struct {
	Width     Width
	Operation history.F
	Changes   bool // the requests modify data
	// Key is a key, or the prefix of keys that are each written only once.
	Key, Class, Form string
	Node             string // empty for all nodes
	// Value is a number that the requests write, to any key.
	Value history.Int
}

// anyChange is the Operation of all modifying operations of a user's workload. The state of an object may rule out one
// of them, so they are not told apart.
const anyChange history.F = "change"

// Custom reports whether the requests modify an object of a user's workload.
func (k Kind) Custom() bool { return k.Operation == anyChange }

// String describes one request of the kind, such as "write of k3 at n2".
func (k Kind) String() string {
	text := cmp.Or(k.Class, k.Operation.String()+" of "+k.Key)
	switch {
	case k.Width == OneType:
		text = k.Operation.String()
	case k.Width == OneAccess && k.Changes:
		text = "change"
	case k.Width == OneAccess:
		text = "read"
	case k.Value != 0:
		text = fmt.Sprintf("%s with the value %d", k.Operation, k.Value)
	case k.Form != "":
		text = `statement of the form "` + k.Form + `"`
	case k.Key != "" && k.Operation == history.Txn && k.Changes:
		text = "txn that writes " + k.Key
	case k.Key != "" && k.Operation == history.Txn:
		text = "txn that reads " + k.Key
	}
	if k.Node != "" {
		text += " at " + k.Node
	}
	return text
}

func (k Kind) at(node string) Kind {
	k.Node = node
	return k
}

// Changes reports whether a request modifies data if it succeeds.
func Changes(op *history.Op) (changes bool) {
	if op.F != history.Txn {
		return op.F.Changes()
	}
	txn.Keys(op.In, func(_ string, writes bool) { changes = changes || writes })
	return changes
}

// stateful lists the operations whose validity depends on a session or on a passing state, so that a correct system may
// refuse the same request forever. They must succeed by type and class instead.
var stateful = []history.F{history.Acquire, history.Release, history.Watch, history.Compact, history.Trim,
	history.Purge}

// OpensSession reports whether a request of the ephemeral workload is the first write of its key.
func OpensSession(f history.F, value history.Value) bool {
	return f == history.Write && value == history.Int(1)
}

// IsAudit reports whether a request is one of the SQL client's own checks, which the workload retries by itself.
func IsAudit(op *history.Op) bool { return op.Class == sqlspec.Audit || op.Class == sqlspec.Comparison }

// appendKinds appends the kinds of a request, without a node.
func appendKinds(all []Kind, op *history.Op, changes bool) []Kind {
	add := func(k Kind) {
		if k.Operation, k.Changes = op.F, changes; changes && op.F.Workload() != "" {
			k.Operation = anyChange
		}
		if !slices.Contains(all, k) {
			all = append(all, k)
		}
	}
	for form := range strings.SplitSeq(op.Forms, history.FormSeparator) {
		if form != "" {
			add(Kind{Form: form})
		}
	}
	if op.Class != "" {
		add(Kind{Class: op.Class})
	}
	if op.F != history.Txn {
		add(Kind{Key: op.Key})
		if value := written(op); value != 0 {
			add(Kind{Value: value})
		}
	} else if list, is := op.In.(history.List); is {
		for _, part := range list.Elements() {
			if f, key := microOperation(part); key != "" && changes != (f == "r" || f == "read" || f == "scan") {
				add(Kind{Key: key})
			}
			if value := appended(part); value != 0 {
				add(Kind{Value: value})
			}
		}
	}
	return all
}

// written returns the number that an operation of a built-in workload writes, or 0.
func written(op *history.Op) history.Int {
	if !op.F.Changes() || op.F.Workload() != "" {
		return 0
	}
	if swap, is := op.In.(history.Pair); is && op.F == history.CAS {
		return history.Int(swap[1])
	}
	value, _ := op.In.(history.Int)
	return value
}

// appended returns the number that a micro-operation appends to a list, or 0. Under a prefix, numbers are only markers.
func appended(part history.Value) (value history.Int) {
	list, _ := part.(history.List)
	if parts := list.Elements(); len(parts) == 3 && parts[0] == history.Text("append") {
		if key, _ := parts[1].(history.Text); !strings.Contains(string(key), "/") {
			value, _ = parts[2].(history.Int)
		}
	}
	return value
}

// microOperation returns the function of a micro-operation, and the Key of its kind.
func microOperation(part history.Value) (f history.Text, key string) {
	list, _ := part.(history.List)
	parts := append(list.Elements(), nil, nil)
	f, _ = parts[0].(history.Text)
	name, _ := parts[1].(history.Text)
	if f == "append" {
		return f, cmp.Or(sqlspec.Group(string(name)), string(name))
	}
	return f, string(name)
}

// narrowed returns a request without the parts that do not belong to a kind, and that may be why it failed.
func narrowed(op history.Op, k Kind) history.Op {
	op.Class, op.Forms, op.SQL = k.Class, k.Form, ""
	if list, is := op.In.(history.List); is && op.F == history.Txn {
		for _, part := range list.Elements() {
			if f, key := microOperation(part); f == "append" && key == k.Key || k.Value != 0 && appended(part) == k.Value {
				op.In = history.ListOf(part)
				break
			}
		}
	}
	return op
}
