package hist

import (
	"math"
	"slices"
	"strings"
	"time"

	"coup/checker/txn"
	"coup/history"
)

// A pass requires evidence of progress: each operation type must have succeeded during and after each fault, and at
// each node that serves clients. Work collects these counts for one period of a run. The coverage and availability
// checks use them, and at the end of a run the clients continue until Lacks returns nothing.

// AnyKind matches all operation types.
const AnyKind history.F = ""

// ReadOnly is the pseudo-type of read-only transactions. They are counted separately, because they may succeed when
// writes no longer do.
const ReadOnly history.F = "read-only " + history.Txn

// KindOf returns the type of an operation, which is ReadOnly for a transaction that does not write.
func KindOf(op *history.Op) history.F {
	if op.F != history.Txn {
		return op.F
	}
	kind := ReadOnly
	txn.Keys(op.In, func(_ string, changes bool) {
		if changes {
			kind = history.Txn
		}
	})
	return kind
}

// Worked reports whether an operation's outcome shows that the node serves. A success does, except for a watch that
// reports neither a change nor a revision. So does a cas that failed with a mismatch. A lock operation that fails
// because the lock is held or has expired proves nothing, because each type must eventually succeed.
func Worked(op *history.Op) bool {
	if op.F == history.Watch && op.Outcome == history.OK {
		return WatchRevision(op) > 0
	}
	if op.F == history.WatchStream {
		return slices.ContainsFunc(Elements(op.Out), hasChange)
	}
	return op.Outcome == history.OK || IsMismatch(*op)
}

// hasChange reports whether the messages of a watch include a change.
func hasChange(messages history.Value) bool {
	return slices.ContainsFunc(Elements(messages), func(message history.Value) bool {
		_, _, is := ParseChange(message)
		return is
	})
}

// Succeeded is like Worked, but a cas must have swapped.
func Succeeded(op *history.Op) bool { return op.Outcome == history.OK && Worked(op) }

// HadEffect reports whether an operation did what its type is for. A cas must have swapped, and a dequeue must have
// removed an element.
func HadEffect(op *history.Op) bool {
	return Succeeded(op) && (op.F != history.Dequeue || op.Out != nil)
}

// WatchRevision returns the highest revision that a watch reported or scanned up to, or 0 if it gives none.
func WatchRevision(op *history.Op) uint64 {
	last := op.Revision
	if list, any := op.Out.(history.List); any && last == 0 {
		for _, change := range list.Elements() {
			revision, _, _ := ParseChange(change)
			last = max(last, uint64(revision))
		}
	}
	return last
}

// IsChange reports whether an operation changes the store if it succeeds.
func IsChange(op *history.Op) bool { return op.F.Changes() && KindOf(op) != ReadOnly }

// Pointers returns a pointer to each operation.
func Pointers(ops []history.Op) []*history.Op {
	all := make([]*history.Op, len(ops))
	for i := range ops {
		all[i] = &ops[i]
	}
	return all
}

// AllOperations returns the operations on all data types, in the order in which tables show them.
func AllOperations() (all []history.F) {
	for _, o := range history.Operations() {
		all = append(all, o.F)
	}
	return all
}

// MicroOp parses a micro-operation of a transaction, such as ["write",key,value], ["read",key,value] or
// ["add",key,value]. It also accepts Jepsen's spellings.
func MicroOp(part history.Value) (f history.F, key, value history.Value) {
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

// ParseChange parses one element of a watch response into its revision and value.
func ParseChange(element history.Value) (revision int64, value history.Value, ok bool) {
	pair, _ := element.(history.List)
	parts := pair.Elements()
	if len(parts) != 2 {
		return 0, nil, false
	}
	number, ok := parts[0].(history.Int)
	return int64(number), OrAbsent(parts[1]), ok
}

// Earliest is earlier than any time in a history.
const Earliest time.Duration = math.MinInt64

// NoProcess is the process of synthetic operations, such as the write that gives an object its initial value.
const NoProcess = math.MinInt

// InitialWrite returns the synthetic write of an initial value. It completes before every real operation.
func InitialWrite(f history.F, key string, value history.Value) history.Op {
	return history.Op{Index: -2, Process: NoProcess, F: f, Key: key, In: value, Invoke: -2, Return: -1,
		Outcome: history.OK}
}

// CountReal returns the number of operations, excluding synthetic ones.
func CountReal(ops []history.Op) (n int) {
	for i := range ops {
		if ops[i].Process != NoProcess {
			n++
		}
	}
	return n
}

// Elements returns the elements of a list, such as the micro-operations of a transaction, or nil if v is not a list.
func Elements(v history.Value) []history.Value {
	list, _ := v.(history.List)
	return list.Elements()
}

// KeyOps holds the operations on one key.
type KeyOps struct {
	Key string
	Ops []history.Op
}

// ByKey groups copies of operations by key, in order of each key's first use.
func ByKey(ops []history.Op) (keys []KeyOps) {
	for _, key := range IndexByKey(ops) {
		keys = append(keys, KeyOps{key.Key, key.Copy()})
	}
	return keys
}

// A KeyIndex points to the operations on one key.
type KeyIndex struct {
	Key string
	Ops []*history.Op
}

// Copy returns copies of the operations.
func (k KeyIndex) Copy() []history.Op { return k.AppendTo(make([]history.Op, 0, len(k.Ops))) }

// AppendTo appends copies of the operations to a list.
func (k KeyIndex) AppendTo(ops []history.Op) []history.Op {
	ops = slices.Grow(ops, len(k.Ops))
	for _, op := range k.Ops {
		ops = append(ops, *op)
	}
	return ops
}

// IndexByKey is like [ByKey], but does not copy the operations.
func IndexByKey(ops []history.Op) (keys []KeyIndex) {
	at := make(map[string]int)
	for i := range ops {
		k, known := at[ops[i].Key]
		if !known {
			k = len(keys)
			at[ops[i].Key] = k
			keys = append(keys, KeyIndex{Key: ops[i].Key})
		}
		keys[k].Ops = append(keys[k].Ops, &ops[i])
	}
	return keys
}

// LastEvent returns the time of the last event in the history.
func LastEvent(ops []history.Op) time.Duration {
	var last time.Duration
	for _, op := range ops {
		last = max(last, op.Invoke)
		if op.Return != history.Never {
			last = max(last, op.Return)
		}
	}
	return last
}
