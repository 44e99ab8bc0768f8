package workload

import (
	"fmt"

	"coup/history"
)

// lists is the list-append workload: transactions append to and read several lists. The seed determines its parameters.
var appendWorkload = Definition{
	Name: "append", Checker: "transactions", Traits: Traits{Readers: true},
	Summary: "transactions that append to lists and read them: they must satisfy the claimed isolation level",
	Load: func(o Options) Load {
		g := &appends{pace: newPace(o.withDefaults(), "append")}
		g.generate = g.transact
		g.longest = 3 + g.random.IntN(6)
		g.heat = 1 + g.random.IntN(4)
		g.reads = 30 + g.random.IntN(41)
		g.writes = 40 + g.random.IntN(80)
		for range 3 + g.random.IntN(8) {
			g.active = append(g.active, g.create())
		}
		oldest := g.active[0]
		g.rare = append(g.rare, func() (Op, bool) {
			return Op{F: history.Txn, Value: history.ListOf(oldest.append()), Class: classOldKey}, true
		})
		return withReaders(g, &g.pace, target{read: func(key string) Op {
			return Op{F: history.Txn, Value: history.ListOf(ReadOf(key))}
		}})
	},
}

// append returns a micro-operation that appends the next element to the list.
func (o *object) append() history.Value {
	o.elements++
	return history.ListOf(history.Text("append"), history.Text(o.key), history.Int(o.elements))
}

// appends is the Load of the list-append workload.
type appends struct {
	growOnly
	longest int // maximum transaction length; single operations cannot reveal partial transactions
	heat    int // how strongly the choice of key is skewed toward the first keys
	reads   int // percentage of micro-operations that are reads
	writes  int // number of appends after which a list is retired
}

func (g *appends) transact(int) Op {
	if g.options.Scans && g.random.IntN(4) == 0 {
		return g.scan()
	}
	var ops []history.Value
	only := g.random.IntN(5) == 0 // a read-only transaction
	for range 1 + g.random.IntN(g.longest) {
		at := len(g.active) - 1
		for range g.heat {
			at = min(at, g.random.IntN(len(g.active)))
		}
		o := g.active[at]
		if only || g.random.IntN(100) < g.reads {
			ops = append(ops, ReadOf(o.key))
			continue
		}
		ops = append(ops, o.append())
		if int(o.elements) >= g.writes {
			g.active[at] = g.create()
		}
	}
	return Op{F: history.Txn, Value: history.ListOf(ops...)}
}

// maxNewLists limits the number of lists that are created under one prefix, because every scan returns all of them.
const maxNewLists = 20

// scan returns a transaction that reads all lists under the prefix of an active key, and usually creates another one
// there. Concurrent transactions do the same, so one that misses another's list reveals a phantom.
func (g *appends) scan() Op {
	o := g.active[g.random.IntN(len(g.active))]
	ops := []history.Value{scanOf(o.key)}
	if o.beside < maxNewLists && g.random.IntN(4) > 0 {
		o.beside++
		ops = append(ops, history.ListOf(history.Text("append"), history.Text(fmt.Sprintf("%s/%d", o.key, o.beside)),
			history.Int(1)))
	}
	return Op{F: history.Txn, Value: history.ListOf(ops...)}
}

func scanOf(key string) history.Value {
	return history.ListOf(history.Text("scan"), history.Text(key+"/"), history.Absent{})
}

// ReadOf returns the micro-operation that reads key within a transaction.
func ReadOf(key string) history.Value {
	return history.ListOf(history.Text("r"), history.Text(key), history.Absent{})
}

// Final implements Load. It reads every list at every node.
func (g *appends) Final(o FinalReadOptions) Final {
	if o.F = history.Txn; g.options.Scans {
		o.Values = make(map[string]history.Value)
		for _, key := range g.keys() {
			o.Values[key] = history.ListOf(ReadOf(key), scanOf(key))
		}
	}
	return g.growOnly.Final(o)
}
