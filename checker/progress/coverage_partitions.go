package progress

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
)

// BypassedPartitions describes evidence that the run's partitions did not separate the nodes that served the clients,
// and so tested nothing. It applies only if the nodes can share data solely over their links to each other.
func BypassedPartitions(e record.Evidence, options Options) []string {
	// A client that follows redirects, or looks up the leader, also appears to carry values across a partition. Its
	// partitions still make operations fail, which those between unrelated stores never do.
	felt := partitionsDisturbedClients(e)
	for f, reach := range clearPartitions(e, options) {
		if gap := crossed(e.Ops, f, reach); gap != "" && !felt {
			return []string{gap}
		}
		if gap := servedAlone(e.Ops, f, reach); gap != "" {
			return []string{gap}
		}
	}
	return nil
}

// RequestsWereRerouted reports whether a value crossed a partition in a run whose partitions did disturb the clients.
// The partitions then tested something, but some requests did not reach the node that the history names.
func RequestsWereRerouted(e record.Evidence, options Options) bool {
	if !partitionsDisturbedClients(e) {
		return false
	}
	for f, reach := range clearPartitions(e, options) {
		if crossed(e.Ops, f, reach) != "" {
			return true
		}
	}
	return false
}

func partitionsDisturbedClients(e record.Evidence) bool {
	return slices.ContainsFunc(e.Faults, func(f record.Fault) bool { return disturbedClients(e, f) })
}

// clearPartitions yields each partition during which it is known which nodes can reach which, with that relation.
func clearPartitions(e record.Evidence, options Options) iter.Seq2[record.Fault, map[string][]string] {
	return func(yield func(record.Fault, map[string][]string) bool) {
		if !options.SelfContained || options.Troubled {
			return
		}
		for _, f := range e.Faults {
			// A fault that changes the members may start a node that relays between the sides.
			if f.Attempt != record.Installed || !f.Severs || !e.KnowsEnd(f) ||
				slices.ContainsFunc(record.ActiveDuring(e.Faults, record.Span{From: f.From, To: f.To}),
					func(other record.Fault) bool { return other.Voters != nil || other.Unclear }) {
				continue
			}
			if !yield(f, reachable(options.Members, f.Cut)) {
				return
			}
		}
	}
}

// disturbedClients reports whether f is a partition that, with no other fault active, made more operations fail than
// the occasional timeout of a busy machine would.
func disturbedClients(e record.Evidence, f record.Fault) bool {
	if f.Attempt != record.Installed || !f.Severs ||
		len(record.ActiveDuring(e.Faults, record.Span{From: f.From, To: f.To})) > 1 {
		return false
	}
	all, failed := 0, 0
	for _, op := range hist.Pointers(hist.InvokedBetween(e.Ops, f.From+1, f.To-1)) {
		if all++; op.Outcome != history.OK && !strings.HasPrefix(op.Error, history.ErrorMismatch) {
			failed++
		}
	}
	return failed >= max(5, all/50)
}

// reachable returns for each member the members to which it can pass data, directly or not, including itself.
func reachable(members []string, cut []record.Link) map[string][]string {
	reach := make(map[string][]string)
	for _, from := range members {
		all := []string{from}
		for i := 0; i < len(all); i++ {
			for _, to := range members {
				if !slices.Contains(all, to) && !slices.Contains(cut, record.Link{From: all[i], To: to}) {
					all = append(all, to)
				}
			}
		}
		reach[from] = all
	}
	return reach
}

// A datum is a value that was written to a key, or an element that was added to it.
type datum struct{ key, value history.Value }

// crossed describes a value that was written on one side of a partition and read on the other while the partition
// lasted. It returns "" if there is none.
func crossed(ops []history.Op, f record.Fault, reach map[string][]string) string {
	within := func(op *history.Op) bool {
		return op.Outcome == history.OK && op.Invoke > f.From && op.Return < f.To && op.Attempts <= 1 && reach[op.Node] != nil
	}
	during := hist.InvokedBetween(ops, f.From+1, f.To-1)
	writers := make(map[datum]*history.Op) // nil for a value that was written more than once
	for _, op := range hist.Pointers(during) {
		eachWritten(op, func(d datum) {
			if _, again := writers[d]; again {
				writers[d] = nil
			} else {
				writers[d] = op
			}
		})
	}
	forgetEarlierWrites := sync.OnceFunc(func() { // it reads most of the history, so it waits for a suspect
		for _, op := range hist.Pointers(hist.InvokedUntil(ops, f.From)) {
			eachWritten(op, func(d datum) { delete(writers, d) })
		}
	})
	for _, read := range hist.Pointers(during) {
		if !within(read) {
			continue
		}
		var write *history.Op
		eachRead(read, func(d datum) {
			if w := writers[d]; w != nil && within(w) && !slices.Contains(reach[w.Node], read.Node) {
				forgetEarlierWrites()
				write = cmp.Or(writers[d], write)
			}
		})
		if write != nil {
			return fmt.Sprintf("A value that %s acknowledged at %s was read from %s at %s, although %s separated the two "+
				"nodes, so the partition tested nothing. The client must send each request to the node that it names, or "+
				"report the node that responded.", write.Node, hist.Time(write.Return), read.Node, hist.Time(read.Return), f.Name)
		}
	}
	return ""
}

// eachWritten calls do with everything that an operation writes or adds.
func eachWritten(op *history.Op, do func(datum)) {
	switch op.F {
	case history.Write, history.CAS, history.Add, history.Append:
		if _, value := hist.Arguments(op); value != nil {
			do(datum{history.Text(op.Key), value})
		}
	case history.Txn:
		for _, part := range hist.Elements(op.In) {
			if f, key, value := hist.MicroOp(part); f == history.Write || f == history.Append {
				do(datum{key, value})
			}
		}
	}
}

// eachRead calls do with everything that an operation found.
func eachRead(op *history.Op, do func(datum)) {
	found := func(key, value history.Value) {
		do(datum{key, value})
		for _, element := range hist.Elements(value) {
			do(datum{key, element})
		}
	}
	switch op.F {
	case history.Read:
		found(history.Text(op.Key), op.Out)
	case history.Txn:
		for _, part := range hist.Elements(op.Out) {
			if f, key, value := hist.MicroOp(part); f == history.Read {
				found(key, value)
			}
		}
	}
}

// servedAlone describes a node that is the only one that ever served, and that acknowledged changes while f kept it
// from a majority. Nothing then shows that the other nodes take part. It returns "" if there is no such node.
func servedAlone(ops []history.Op, f record.Fault, reach map[string][]string) string {
	only, changed := "", 0
	for i := range ops {
		op := &ops[i]
		if op.Outcome != history.OK {
			continue
		}
		if only != "" && op.Node != only {
			return ""
		}
		if only = op.Node; op.Invoke > f.From && op.Return < f.To && hist.IsChange(op) {
			changed++
		}
	}
	if changed == 0 || len(reach) < 3 || reach[only] == nil || 2*len(reach[only]) > len(reach) {
		return ""
	}
	return fmt.Sprintf("Only %s ever served, and it kept serving while %s isolated %s from the majority, so the run does not "+
		"show that the other nodes take part. The client must send each request to the node that it names.",
		only, f.Name, strings.Join(reach[only], " "))
}
