package model

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
)

// A Model is a data type against which a history can be checked.
type Model struct {
	Name    string // value of --model
	Summary string // its operations and guarantees
	judge   func([]history.Op) record.Finding
	does    []history.F
}

// Register is the model that [Linearizability] checks.
const Register = "register"

var models = []Model{
	{Register, "read, write, cas, delete: linearizable", nil, hist.RegisterOperations},
	{"set", "add, read: linearizable", Set, []history.F{history.Add, history.Read}},
	{"log", "append, read: linearizable, every reader sees the same order of entries", Log, []history.F{history.Append,
		history.Read}},
	{"counter", "add, read: linearizable", Counter, []history.F{history.Add, history.Read}},
	{"queue", "enqueue, dequeue: linearizable, first in, first out", Queue, []history.F{history.Enqueue, history.Dequeue}},
	{"lock", "acquire, release: a client holds the lock until it releases it, and fencing tokens increase", Lock,
		[]history.F{history.Acquire, history.Release}},
	{"ephemeral", "write, read, release: a key exists until its session ends, and not afterwards", Ephemeral,
		[]history.F{history.Write, history.Read, history.Release}},
	{"ids", "generate: every ID is unique", IDs, []history.F{history.Generate}},
	{"watch", "watch, write, cas: every change is delivered once, in order", Watch, []history.F{history.Watch,
		history.Write,
		history.CAS, history.Read}},
	{Transactions,
		"txn of appends and reads of lists, or writes and reads of registers: the isolation level of --isolation",
		func(ops []history.Op) record.Finding { return judgeTransactions(ops, "", 0) }, []history.F{history.Txn}},
	{"bank", "txn of adds and reads: the total of all accounts never changes, and no acknowledged transfer is lost", Bank,
		[]history.F{history.Txn}},
	{"transfers", "transfer, read of all accounts, as in Jepsen's bank test: the same guarantees as bank", Bank,
		[]history.F{history.Transfer, history.Read}},
	{"registers", "txn of reads and writes: strictly serializable, by search", Registers, []history.F{history.Txn}},
	{"text", "read, write, append to a text: linearizable, by search", Texts,
		[]history.F{history.Read, history.Write, history.Append}},
}

// CheckObjects checks objects of a model other than Register, in a history without faults or phases. isolation is the
// level that transactions must satisfy; empty means the strictest.
func CheckObjects(m Model, ops []history.Op, isolation string) record.Finding {
	return m.check(ops, isolation, nil, 0)
}

// CheckRunObjects is like [CheckObjects], for operations of the run that evidence describes. Unless the run had
// background faults, it also requires locks and sessions to have a minimum lifetime.
func CheckRunObjects(m Model, ops []history.Op, isolation string, evidence record.Evidence,
	backgroundFaults bool) record.Finding {
	var lasts lasting
	if !backgroundFaults {
		lasts = leases(evidence.Faults)
	}
	return m.check(ops, isolation, lasts, evidence.Timeline.Final)
}

// check checks the operations against the model. lasts is nil if the minimum lifetime of locks and sessions is unknown.
// settled is the start of the final reads, when all replicas had caught up, or 0 if there are none.
func (m Model) check(ops []history.Op, isolation string, lasts lasting, settled time.Duration) record.Finding {
	switch m.Name {
	case Transactions:
		return judgeTransactions(ops, isolation, settled)
	case "bank", "transfers":
		return bank(ops, isolation)
	case "lock":
		return lock(ops, lasts)
	case "ephemeral":
		return ephemeral(ops, lasts)
	}
	return m.judge(ops)
}

// Models returns all models.
func Models() []Model { return slices.Clone(models) }

// Find returns the model with the given name.
func Find(name string) (Model, error) {
	var names []string
	for _, m := range models {
		if m.Name == name {
			return m, nil
		}
		names = append(names, m.Name)
	}
	return Model{}, fmt.Errorf("there is no model %q: use %s", name, strings.Join(names, ", "))
}

// Does returns the operation types of the named model, or those of registers if there is no such model.
func Does(name string) []history.F {
	if m, err := Find(name); err == nil {
		return slices.Clone(m.does)
	}
	return slices.Clone(hist.RegisterOperations)
}

// CanJudge returns an error if the named model does not exist or does not support all of the operations.
func CanJudge(name string, ops []history.Op) error {
	m, err := Find(name)
	if err != nil {
		return err
	}
	for _, op := range ops {
		if !slices.Contains(m.does, op.F) && (name != Register || !op.F.OfRegister()) {
			return fmt.Errorf("the %s model does not support the %s operations in this history", name, op.F)
		}
	}
	return nil
}

// guess infers an object's model from the operations on it.
func guess(ops []history.Op) string {
	does := make(map[history.F]bool)
	var list, number, text bool // types of the values that were read
	for _, op := range ops {
		does[op.F] = true
		if op.F == history.Read {
			switch op.Out.(type) {
			case history.List:
				list = true
			case history.Int:
				number = true
			case history.Text:
				text = true
			}
		}
	}
	asks := func(f string) bool {
		return slices.ContainsFunc(ops, func(op history.Op) bool { return HasMicroOp(op.In, f) })
	}
	switch {
	case does[history.Transfer]:
		return "transfers"
	case does[history.Txn] && asks("add"):
		return "bank"
	case does[history.Txn] && asks("append"):
		return Transactions
	case does[history.Txn]:
		return "registers"
	case does[history.Generate]:
		return "ids"
	case does[history.Watch]:
		return "watch"
	case does[history.Release] && does[history.Write]:
		return "ephemeral"
	case does[history.Acquire] || does[history.Release]:
		return "lock"
	case does[history.Enqueue] || does[history.Dequeue]:
		return "queue"
	case does[history.Append] && (does[history.Write] || text):
		return "text"
	case does[history.Append]:
		return "log"
	case does[history.Add] && number:
		return "counter"
	case does[history.Add] || list:
		return "set"
	}
	for _, m := range models {
		if !slices.ContainsFunc(ops, func(op history.Op) bool { return !slices.Contains(m.does, op.F) }) {
			return m.Name
		}
	}
	return Register
}

// reads reports whether a read of an object of the model can return a value of this type.
func reads(model string, found history.Value) bool {
	switch found.(type) {
	case history.Int:
		return model == "counter"
	case history.List:
		return model == "set" || model == "log"
	case history.Text:
		return model == "text"
	}
	return true
}

// ByModel groups operations by the model of their object. If given is empty, it infers each object's model.
func ByModel(ops []history.Op, given string) map[string][]history.Op {
	switch given {
	case "":
	case "watch":
		registers := slices.DeleteFunc(slices.Clone(ops), func(op history.Op) bool { return op.F == history.Watch })
		return map[string][]history.Op{given: ops, Register: registers}
	default:
		return map[string][]history.Op{given: ops}
	}
	kind := make(map[string]string) // by key
	keys := hist.ByKey(ops)
	changed := make(map[string]bool) // models that have an object with operations other than reads
	// A watch does not modify an object, but it does identify its model.
	isChange := func(op history.Op) bool { return op.F != history.Read }
	for _, key := range keys {
		kind[key.Key] = guess(key.Ops)
		changed[kind[key.Key]] = changed[kind[key.Key]] || slices.ContainsFunc(key.Ops, isChange)
	}
	for _, key := range keys {
		if slices.ContainsFunc(key.Ops, isChange) {
			continue
		}
		// an object that is only read takes the others' model
		for _, name := range []string{"counter", "set", "log", "text"} {
			if changed[name] && !slices.ContainsFunc(key.Ops, func(op history.Op) bool { return !reads(name, op.Out) }) {
				kind[key.Key] = name
				break
			}
		}
	}
	all := make(map[string][]history.Op)
	for _, op := range ops {
		name := kind[op.Key]
		all[name] = append(all[name], op)
		if name == "watch" && op.F != history.Watch {
			all[Register] = append(all[Register], op)
		}
	}
	return all
}
