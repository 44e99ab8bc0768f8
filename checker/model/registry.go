package model

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/checker/specification"
	"coup/history"
)

// A Model is a data type against which a history can be checked. Code outside the registry asks a model for its
// properties, and does not compare its name.
type Model struct {
	Name    string // value of --model
	Summary string // its operations and guarantees

	properties Properties

	does  []history.F
	extra []history.F                                   // operations that it also supports, but that no run requires
	check func([]history.Op, conditions) record.Finding // nil for Register
	// initial returns the synthetic write that gives an object an initial value. It is nil if objects have none.
	initial func(object hist.KeyOps, value history.Value) history.Op
	// normalize, if set, converts the operations to the form that initial expects.
	normalize func([]history.Op) []history.Op
	registers bool // the register operations among its operations must also satisfy Register

	specification *specification.Specification // the Porcupine model of a workload; nil for any other model
}

// conditions are what a checker may need to know besides the operations.
type conditions struct {
	isolation string        // the level that transactions must satisfy; empty for the strictest
	minimum   leaseMinimum  // nil if the minimum lifetime of locks and sessions is unknown
	settled   time.Duration // start of the final reads, when all replicas had caught up; 0 if there are none
	run       bool          // the operations are those of a run, which may not have reached its final reads
	queue     QueueGuarantee
	evidence  record.Evidence // of the run, for drawing its faults and leaders beside a counterexample

	autoCompacts bool
}

// unconditional adapts a checker that needs only the operations.
func unconditional(check func([]history.Op) record.Finding) func([]history.Op, conditions) record.Finding {
	return func(ops []history.Op, _ conditions) record.Finding { return check(ops) }
}

// Register is the model that [Linearizability] checks.
const Register = "register"

// models lists the models that have an algorithm of their own.
var models = []Model{
	{Name: Register, Summary: "read, write, cas, delete: linearizable", does: hist.RegisterOperations,
		extra: []history.F{history.Delete}},
	{
		Name: "set", Summary: "add, read: linearizable",
		does: []history.F{history.Add, history.Read}, check: unconditional(Set),
		properties: Properties{Accumulates: true, Reads: ListValue},
	},
	{
		Name: "log", Summary: "append, read: linearizable, every reader sees the same order of entries",
		does: []history.F{history.Append, history.Read}, check: unconditional(Log),
		properties: Properties{Accumulates: true, Reads: ListValue},
	},
	{
		Name: "counter", Summary: "add, read: linearizable",
		does: []history.F{history.Add, history.Read}, check: unconditional(Counter),
		initial:    initialOperation(history.Add),
		properties: Properties{Accumulates: true, Reads: IntegerValue, Integers: true},
	},
	{
		Name: "queue", Summary: "enqueue, dequeue, drain: linearizable and FIFO, or as --delivery and --ordering say",
		does: []history.F{history.Enqueue, history.Dequeue}, extra: []history.F{history.Drain}, check: checkQueues,
		properties: Properties{Accumulates: true, Consumes: true,
			SoakLimit: "Each window drains its queues, so no element had to last longer than one window."},
	},
	{
		Name:    "lock",
		Summary: "acquire, release: a client holds the lock until it releases it, and fencing tokens increase",
		does:    []history.F{history.Acquire, history.Release},
		check:   func(ops []history.Op, c conditions) record.Finding { return lock(ops, c.minimum) },
		properties: Properties{Leases: true,
			SoakLimit: "No lock is held from one window to the next, so only fencing tokens were compared across windows."},
	},
	{
		Name: "ephemeral", Summary: "write, read, release: a key exists until its session ends, and not afterwards",
		does:  []history.F{history.Write, history.Read, history.Release},
		check: func(ops []history.Op, c conditions) record.Finding { return ephemeral(ops, c.minimum) },
		properties: Properties{Leases: true,
			SoakLimit: "No session lasts from one window to the next, so later windows checked only that its key stays absent."},
	},
	{
		Name: "ids", Summary: "generate: every ID is unique",
		does: []history.F{history.Generate}, check: unconditional(IDs),
		properties: Properties{SharesKeys: true}, // a store may keep one sequence per key
	},
	{
		Name: "watch", Summary: "watch, write, cas: every change is delivered once, in order",
		does:  []history.F{history.Watch, history.Write, history.CAS, history.Read},
		check: unconditional(Watch), registers: true,
		properties: Properties{Observer: history.Watch,
			SoakLimit: "Watchers start again in each window, so only the values of their keys were checked across windows."},
	},
	{
		Name: multiVersion, Summary: "write, delete, read, read-at, watch-stream, compact: versions last until compacted",
		does:  []history.F{history.Write, history.Read},
		extra: append([]history.F{history.Delete}, multiVersionOperations...), check: checkMultiVersion, registers: true,
		properties: Properties{Versioned: true,
			SoakLimit: "Each window reads and watches only its own revisions, so later windows checked only current values."},
	},
	{
		Name: retention, Summary: "publish, read, trim, purge: exactly the requested entries disappear",
		does: []history.F{history.Publish, history.Read}, extra: []history.F{history.Trim, history.Purge},
		check: unconditional(checkRetention), properties: Properties{Accumulates: true, Reads: ListValue},
	},
	{
		Name:    Transactions,
		Summary: "txn of appends and reads of lists, or writes and reads of registers: the isolation level of --isolation",
		does:    []history.F{history.Txn}, initial: initialTransaction("w"),
		check: func(ops []history.Op, c conditions) record.Finding {
			return checkTransactions(ops, c.isolation, c.settled)
		},
	},
	{
		Name:    "bank",
		Summary: "txn of adds and reads: the total of all accounts never changes, and no acknowledged transfer is lost",
		does:    []history.F{history.Txn}, check: checkBank, initial: initialTransaction("add"),
		properties: Properties{Integers: true},
	},
	{
		Name:    "transfers",
		Summary: "transfer, read of all accounts, as in Jepsen's bank test: the same guarantees as bank",
		does:    []history.F{history.Transfer, history.Read}, check: checkBank,
		initial: initialTransaction("add"),
		normalize: func(ops []history.Op) []history.Op {
			ops, _ = ofTransfers(ops)
			return ops
		},
		properties: Properties{Reads: ListValue, Integers: true},
	},
	{
		Name: "registers", Summary: "txn of reads and writes: strictly serializable, by search",
		does: []history.F{history.Txn}, check: unconditional(registers), initial: initialTransaction("w"),
	},
	{
		Name: "text", Summary: "read, write, append to a text: linearizable, by search",
		does: []history.F{history.Read, history.Write, history.Append}, check: unconditional(texts),
		initial:    initialOperation(history.Write),
		properties: Properties{Accumulates: true, Reads: TextValue},
	},
}

func checkBank(ops []history.Op, c conditions) record.Finding { return bank(ops, c) }

// Guarantees are what a system declares about its objects. The zero value is the strictest.
type Guarantees struct {
	Isolation string // the level that transactions satisfy
	Queue     QueueGuarantee
	// AutoCompacts means that the store may discard any revision but its latest without being asked.
	AutoCompacts bool
}

// Check checks objects of a model other than Register, in a history without faults or phases.
func Check(m Model, ops []history.Op, g Guarantees) record.Finding {
	return m.check(ops, conditions{isolation: g.Isolation, queue: g.Queue, autoCompacts: g.AutoCompacts})
}

// CheckRun is like [Check], for operations of the run that evidence describes. Unless the run had background faults, it
// also requires locks and sessions to have a minimum lifetime.
func CheckRun(m Model, ops []history.Op, g Guarantees, evidence record.Evidence, backgroundFaults bool) record.Finding {
	c := conditions{isolation: g.Isolation, queue: g.Queue, settled: evidence.Timeline.Final, run: true,
		evidence: evidence, autoCompacts: g.AutoCompacts}
	if !backgroundFaults {
		c.minimum = leases(evidence.Faults)
	}
	return m.check(ops, c)
}

// Models returns all models, including those that workloads define.
func Models() []Model {
	all := slices.Clone(models)
	for _, s := range specification.All() {
		all = append(all, specified(s))
	}
	return all
}

// Find returns the model with the given name.
func Find(name string) (Model, error) {
	if at := slices.IndexFunc(models, func(m Model) bool { return m.Name == name }); at >= 0 {
		return models[at], nil
	}
	var names []string
	for _, m := range Models() {
		if m.Name == name {
			return m, nil
		}
		names = append(names, m.Name)
	}
	if workload, own := specification.WorkloadOf(name); own {
		return Model{}, fmt.Errorf("the workload %s has its own model, which is not part of this program: use the program "+
			"that registers that workload and calls coup.Main", workload)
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

// CanCheck returns an error if the named model does not exist or does not support all of the operations.
func CanCheck(name string, ops []history.Op) error {
	m, err := Find(name)
	if err != nil {
		return err
	}
	for _, op := range ops {
		if !slices.Contains(m.does, op.F) && !slices.Contains(m.extra, op.F) {
			return fmt.Errorf("the %s model does not support the %s operations in this history", name, string(op.F))
		}
	}
	return nil
}

func needsVersions(op history.Op) bool { return slices.Contains(multiVersionOperations, op.F) }

// guess infers an object's model from the operations on it.
func guess(ops []history.Op) string {
	does := make(map[history.F]bool)
	var list, number, text bool // types of the values that were read
	for _, op := range ops {
		if workload := op.F.Workload(); workload != "" {
			return specification.ModelName(workload)
		}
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
	case slices.ContainsFunc(ops, needsVersions):
		return multiVersion
	case does[history.Publish] || does[history.Trim] || does[history.Purge]:
		return retention
	case does[history.Generate]:
		return "ids"
	case does[history.Watch]:
		return "watch"
	case does[history.Release] && does[history.Write]:
		return "ephemeral"
	case does[history.Acquire] || does[history.Release]:
		return "lock"
	case does[history.Enqueue] || does[history.Dequeue] || does[history.Drain]:
		return "queue"
	case does[history.Append] && (does[history.Write] || text || number):
		return "text"
	case does[history.Append]:
		return "log"
	case does[history.Add] && number:
		return "counter"
	case does[history.Add] || list && !does[history.Write] && !does[history.CAS]:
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
	if given != "" {
		all := map[string][]history.Op{given: ops}
		if sharesRegisters(given) {
			all[Register] = make([]history.Op, 0, len(ops))
			for i := range ops {
				if part, has := ops[i].OnRegister(); has {
					all[Register] = append(all[Register], part)
				}
			}
		}
		return all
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
		if part, has := op.OnRegister(); has && name != Register && sharesRegisters(name) {
			all[Register] = append(all[Register], part)
		}
	}
	return all
}

// sharesRegisters reports whether the named model's register operations must also satisfy Register.
func sharesRegisters(name string) bool {
	for i := range models {
		if models[i].Name == name {
			return models[i].registers
		}
	}
	return false
}
