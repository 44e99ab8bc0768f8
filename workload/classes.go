package workload

import (
	"time"

	"coup/history"
)

// The classes of work that a varied load distinguishes within one operation type. A store may permanently reject one
// class while the others succeed, so a run requires each class to succeed after the last fault.
const (
	classDelete     = "delete"
	classLargeValue = "large-value write"
	classOldKey     = "old-key write" // to a key that was first written at the start of the run
	classMultiWrite = "multi-key txn"
	classMultiRead  = "multi-key read-only txn"
	classMultiOp    = "multi-operation txn" // on one key
	classScan       = "scan"
	classRenewal    = "session renewal"
)

// Notify implements Listener.
func (p *pace) Notify(_ time.Duration, n Notice) {
	p.recovered = p.recovered || n.Kind == Recovered
	if n.Kind == LeadersChanged && p.options.SwitchOnFailure { // only then do the clients gather at one node
		p.slots.setLeaders(n.Nodes)
	}
}

// classified returns the next operation of a varied load, labeled with its class. After the last fault, every second
// operation is of one of the rare classes, in turn, so that the run need not wait for them.
func (p *pace) classified(process int, generate func(int) Op) Op {
	if p.recovered && len(p.rare) > 0 {
		if p.turns++; p.turns%2 == 1 {
			if op, ok := p.rare[p.turns/2%len(p.rare)](); ok {
				return op
			}
		}
	}
	op := generate(process)
	if op.F == history.Txn {
		op.Class = transactionClass(op.Value)
	}
	return op
}

// transactionClass returns the class of a transaction, which is empty for a single read or write.
func transactionClass(value history.Value) string {
	list, _ := value.(history.List)
	ops := list.Elements()
	keys, writes := map[history.Value]bool{}, false
	for _, op := range ops {
		parts := op.(history.List).Elements()
		if parts[0] == history.Text("scan") {
			return classScan
		}
		keys[parts[1]], writes = true, writes || parts[0] != history.Text("r")
	}
	switch {
	case len(keys) > 1 && writes:
		return classMultiWrite
	case len(keys) > 1:
		return classMultiRead
	case len(ops) > 1:
		return classMultiOp
	}
	return ""
}
