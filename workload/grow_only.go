package workload

import "coup/history"

var (
	setWorkload = Definition{
		Name: "set", Checker: "set", Traits: Traits{Readers: true},
		Summary: "add elements to sets and read them: none may be lost, duplicated or fabricated",
		Load:    func(o Options) Load { return newGrowOnly(o, history.Add, "set") },
	}
	logWorkload = Definition{
		Name: "log", Checker: "log", Traits: Traits{Readers: true},
		Summary: "append to logs and read them: every node must have the same entries, in one order",
		Load:    func(o Options) Load { return newGrowOnly(o, history.Append, "log") },
	}
)

// maxElements is the number of elements after which an object is replaced with a new one. It is limited because every
// read returns all elements.
const maxElements = 80

// growOnly is the Load for grow-only objects, such as sets and logs. It inserts unique elements and reads the objects.
type growOnly struct {
	pace
	active []*object
	byKey  map[string]*object
}

type object struct {
	key      string
	elements int64 // number inserted so far; elements are numbered from 1
	beside   int   // number of lists created under its prefix; see appends.scan
}

// newGrowOnly returns a Load that inserts elements with the operation f.
func newGrowOnly(o Options, f history.F, name string) Load {
	o = o.withDefaults()
	g := &growOnly{pace: newPace(o, name)}
	g.generate = func(int) Op { return g.put(f) }
	for range o.Keys {
		g.active = append(g.active, g.create())
	}
	oldest := g.active[0]
	g.rare = append(g.rare, func() (Op, bool) {
		oldest.elements++
		return Op{F: f, Key: oldest.key, Value: history.Int(oldest.elements), Class: classOldKey}, true
	})
	return withReaders(g, &g.pace, target{read: readOf})
}

func readOf(key string) Op { return Op{F: history.Read, Key: key} }

func (g *growOnly) create() *object {
	if g.created++; g.byKey == nil {
		g.byKey = map[string]*object{}
	}
	o := &object{key: g.key(g.created)}
	g.byKey[o.key] = o
	return o
}

func (g *growOnly) put(f history.F) Op {
	at := g.random.IntN(len(g.active))
	o := g.active[at]
	if g.random.IntN(100) < readPercent {
		return Op{F: history.Read, Key: o.key, FollowerRead: g.random.IntN(2) == 0}
	}
	o.elements++
	if o.elements >= maxElements {
		g.active[at] = g.create()
	}
	return Op{F: f, Key: o.key, Value: history.Int(o.elements)}
}

// Final implements Load. It reads every object at every node.
func (g *growOnly) Final(o FinalReadOptions) Final {
	o.Keys, o.FirstProcess, o.Everywhere = g.keys(), g.UnusedProcess(), true
	return NewFinalReads(o)
}
