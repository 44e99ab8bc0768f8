package checker

import (
	"fmt"
	"slices"
	"strings"

	"coup/history"
)

// A Model is a data type against which a history can be checked.
type Model struct {
	Name    string // value of --model
	Summary string // its operations and guarantees
	judge   func([]history.Op) Finding
	does    []history.F
}

// Register is the model that [Linearizability] checks.
const Register = "register"

// ofRegisters are the basic operations on registers, in the order in which tables show them. Delete is optional.
var ofRegisters = []history.F{history.Read, history.Write, history.CAS}

// allOperations returns the operations on all data types, in the order in which tables show them.
func allOperations() (all []history.F) {
	for _, o := range history.Operations() {
		all = append(all, o.F)
	}
	return all
}

var models = []Model{
	{Register, "read, write, cas, delete: linearizable", nil, ofRegisters},
	{"set", "add, read: linearizable", Set, []history.F{history.Add, history.Read}},
	{"log", "append, read: linearizable, every reader sees the same order of entries", Log, []history.F{history.Append, history.Read}},
	{"counter", "add, read: linearizable", Counter, []history.F{history.Add, history.Read}},
	{"queue", "enqueue, dequeue: linearizable, first in, first out", Queue, []history.F{history.Enqueue, history.Dequeue}},
	{"lock", "acquire, release: a client holds the lock until it releases it, and fencing tokens increase", Lock,
		[]history.F{history.Acquire, history.Release}},
	{"ephemeral", "write, read, release: a key exists until its session ends, and not afterwards", Ephemeral,
		[]history.F{history.Write, history.Read, history.Release}},
	{"ids", "generate: no id twice", IDs, []history.F{history.Generate}},
	{"watch", "watch, write, cas: every change is delivered once, in order", Watch, []history.F{history.Watch, history.Write,
		history.CAS, history.Read}},
	{Transactions,
		"txn of appends and reads of lists, or writes and reads of registers: the isolation level of --isolation",
		func(ops []history.Op) Finding { return judgeTransactions(ops, "", 0) }, []history.F{history.Txn}},
	{"bank", "txn of adds and reads: the total of all accounts never changes, and each keeps what was acknowledged", Bank, []history.F{history.Txn}},
	{"transfers", "transfer and read of all accounts, as Jepsen's bank has them: the same must hold", Bank,
		[]history.F{history.Transfer, history.Read}},
	{"registers", "txn of reads and writes: strictly serializable, by search", Registers, []history.F{history.Txn}},
	{"text", "read, write, append to a text: linearizable, by search", Texts,
		[]history.F{history.Read, history.Write, history.Append}},
}

// find checks the operations against the model.
func (m Model) find(ops []history.Op, options Options) Finding {
	switch m.Name {
	case Transactions:
		return judgeTransactions(ops, options.Isolation, options.settled)
	case "bank", "transfers":
		return bank(ops, options.Isolation)
	case "lock":
		return lock(ops, options.lasts)
	case "ephemeral":
		return ephemeral(ops, options.lasts)
	}
	return m.judge(ops)
}

// judgeObjects checks the objects that are not registers. It returns nil if the run has none.
func judgeObjects(j judged) *Finding {
	if j.kinds == nil {
		return nil
	}
	m, err := findModel(j.options.Model)
	if err != nil {
		return &Finding{Unknown: []string{unjudged(err)}}
	}
	if !j.options.Troubled {
		j.options.lasts = leases(j.evidence.Faults)
	}
	j.options.settled = j.evidence.Timeline.Final
	found := m.find(j.kinds[m.Name], j.options)
	return &found
}

// Models returns all models.
func Models() []Model { return slices.Clone(models) }

func findModel(name string) (Model, error) {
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
	if m, err := findModel(name); err == nil {
		return slices.Clone(m.does)
	}
	return slices.Clone(ofRegisters)
}

// CanJudge returns an error if the named model does not exist or does not support all of the operations.
func CanJudge(name string, ops []history.Op) error {
	m, err := findModel(name)
	if err != nil {
		return err
	}
	for _, op := range ops {
		if !slices.Contains(m.does, op.F) && (name != Register || !op.F.OfRegister()) {
			return fmt.Errorf("a %s has no %s, and the history has one", name, op.F)
		}
	}
	return nil
}

// unjudged turns an error from CanJudge or findModel into a sentence for the report.
func unjudged(err error) string { return fmt.Sprintf("No operation was checked: %v.", err) }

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
		return slices.ContainsFunc(ops, func(op history.Op) bool { return asksFor(op.In, f) })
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

// byModel groups operations by the model of their object. If given is empty, it infers each object's model.
func byModel(ops []history.Op, given string) map[string][]history.Op {
	switch given {
	case "":
	case "watch":
		registers := slices.DeleteFunc(slices.Clone(ops), func(op history.Op) bool { return op.F == history.Watch })
		return map[string][]history.Op{given: ops, Register: registers}
	default:
		return map[string][]history.Op{given: ops}
	}
	kind := make(map[string]string) // by key
	keys := byKey(ops)
	changed := make(map[string]bool) // models that have an object with operations other than reads
	// A watch does not modify an object, but it does identify its model.
	isChange := func(op history.Op) bool { return op.F != history.Read }
	for _, key := range keys {
		kind[key.key] = guess(key.ops)
		changed[kind[key.key]] = changed[kind[key.key]] || slices.ContainsFunc(key.ops, isChange)
	}
	for _, key := range keys {
		if slices.ContainsFunc(key.ops, isChange) {
			continue
		}
		// an object that is only read takes the others' model
		for _, name := range []string{"counter", "set", "log", "text"} {
			if changed[name] && !slices.ContainsFunc(key.ops, func(op history.Op) bool { return !reads(name, op.Out) }) {
				kind[key.key] = name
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
