package workload

import "coup/history"

// A valueRepeater is a [Repeater] that supports [RepeatValue].
type valueRepeater interface {
	repeatValue(op Op) Op
}

// RepeatValue returns a request that writes the same value as a refused one, or that prepares for that. A transaction
// must consist of one append. ok is false unless the load is built in. [Repeater.Repeated] takes the completion.
//
// The request has a new key. The checkers need values that are unique within a key, and a second write to the same key
// would hide that the refused one took effect.
func RepeatValue(load Load, op Op) (again Op, ok bool) {
	switch g := load.(type) {
	case *readers:
		return RepeatValue(g.Load, op)
	case *audits:
		return RepeatValue(g.Load, op)
	case valueRepeater:
		return g.repeatValue(op), true
	}
	return op, false
}

// repeatValue precedes a cas with a write of the value that it expects.
func (g *Registers) repeatValue(op Op) Op {
	swap, isCAS := op.Value.(history.Pair)
	if !isCAS {
		return g.writeNewKey(int64(op.Value.(history.Int)))
	}
	if r := g.prepared[swap]; r != nil && len(r.known) > 0 {
		delete(g.prepared, swap)
		r.pending++
		return Op{F: history.CAS, Key: r.key, Value: history.Pair{int64(r.known[len(r.known)-1]), swap[1]}}
	}
	old := swap[0]
	if old <= 0 || old == swap[1] {
		old = swap[1] + 1
	}
	write := g.writeNewKey(old)
	r := g.byKey[write.Key]
	g.prepared[swap], r.value = r, max(old, swap[1])
	return write
}

func (g *Registers) writeNewKey(value int64) Op {
	r := g.create()
	r.first, r.value = value-1, value-1
	return g.operation(r, history.Write)
}

func (g *growOnly) repeatValue(op Op) Op {
	o := g.create()
	op.Key, o.elements = o.key, int64(op.Value.(history.Int))
	return op
}

func (g *appends) repeatValue(op Op) Op {
	o, part := g.create(), op.Value.(history.List).Elements()[0].(history.List)
	o.elements = int64(part.Elements()[2].(history.Int)) - 1
	op.Value = history.ListOf(o.append())
	return op
}
