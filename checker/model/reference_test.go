package model

import (
	"math/rand/v2"
	"slices"

	"coup/history"
)

// elements returns the elements of a list value.
func elements(v history.Value) []history.Value {
	list, _ := v.(history.List)
	return list.Elements()
}

// microOps returns the micro-operations of a transaction, each as its function, key and value.
func microOps(did history.Value) [][]history.Value {
	if all, known := split[did]; known {
		return all
	}
	if len(split) > 1000 {
		clear(split)
	}
	var all [][]history.Value
	for _, part := range elements(did) {
		all = append(all, elements(part))
	}
	split[did] = all
	return all
}

var split = map[history.Value][][]history.Value{} // a cache, because lists are strings and expensive to parse

// schedule chooses random times for the clients' operations from a small range, so that many coincide. It returns the
// operations in the order in which they take effect, which is consistent with real time and process order. An operation
// with an unknown outcome may take effect late, or never.
func schedule(r *rand.Rand, most int) []*history.Op {
	type free struct{ at, process int }
	clients := make([]free, 1+r.IntN(4))
	for i := range clients {
		clients[i] = free{r.IntN(3), i}
	}
	type planned struct {
		op    *history.Op
		point int
	}
	all := make([]planned, 1+r.IntN(most))
	next := len(clients)
	for i := range all {
		client := &clients[r.IntN(len(clients))]
		begin := client.at + r.IntN(2)*r.IntN(4)
		end := begin + r.IntN(6)
		op := &history.Op{Key: "o", Process: client.process, Invoke: at(begin), Return: at(end), Outcome: history.OK}
		all[i] = planned{op, 4*begin + r.IntN(4*(end-begin)+1)}
		client.at = end
		switch r.IntN(12) {
		case 0:
			op.Outcome = history.Fail
		case 1:
			op.Outcome, op.Return = history.Info, history.Never
			client.process = next
			next++
			all[i].point += r.IntN(40)
		}
	}
	slices.SortStableFunc(all, func(a, b planned) int { return a.point - b.point })
	ops := make([]*history.Op, len(all))
	for i := range all {
		ops[i] = all[i].op
	}
	return ops
}

// recordedOps returns the operations in the order in which a history records them.
func recordedOps(all []*history.Op) []history.Op {
	ops := make([]history.Op, len(all))
	for i, op := range all {
		ops[i] = *op
	}
	slices.SortStableFunc(ops, func(a, b history.Op) int {
		if a.Invoke != b.Invoke {
			return int(a.Invoke - b.Invoke)
		}
		return int(min(a.Return, at(1000)) - min(b.Return, at(1000)))
	})
	for i := range ops {
		ops[i].Index = int64(i)
	}
	return ops
}

// A generation generates a random history of an object that is correct, except for at most one wrong response.
type generation struct {
	r     *rand.Rand
	all   []*history.Op
	few   bool // values are repeated
	owner int  // a process
	same  history.Int

	// The current operation:
	i       int
	faulty  bool // its response is wrong
	happens bool
	reads   bool
	other   history.Int
}

// value returns a value for the current operation to write.
func (d *generation) value() history.Int {
	if d.few {
		return history.Int(1 + d.r.IntN(2))
	}
	return history.Int(1 + d.i)
}

// generator returns a generator of histories in which object decides the result of each operation, in the order in
// which they take effect.
func generator(object func(*generation) func(*history.Op)) func(*rand.Rand) []history.Op {
	return func(r *rand.Rand) []history.Op {
		d := generation{r: r, all: schedule(r, 8)}
		d.few = r.IntN(3) == 0
		wrong := -1
		if r.IntN(3) > 0 {
			wrong = r.IntN(len(d.all))
		}
		d.owner = d.all[r.IntN(len(d.all))].Process
		d.same = history.Int(1 + r.IntN(3))
		does := object(&d)
		for i, op := range d.all {
			d.i, d.faulty = i, i == wrong
			d.happens = op.Outcome == history.OK || op.Outcome == history.Info && r.IntN(2) == 0
			d.reads = r.IntN(2) == 0
			d.other = history.Int(r.IntN(len(d.all) + 2))
			if does(op); op.Outcome != history.OK {
				op.Out = nil
			}
		}
		return recordedOps(d.all)
	}
}

// having returns a generator that calls draw until the history has an operation that satisfies such.
func having(generate func(*rand.Rand) []history.Op, such func(history.Op) bool) func(*rand.Rand) []history.Op {
	return func(r *rand.Rand) []history.Op {
		for {
			if ops := generate(r); slices.ContainsFunc(ops, such) {
				return ops
			}
		}
	}
}
