package workload

import "coup/history"

var counterWorkload = Definition{
	Name: "counter", Checker: "counter", Traits: Traits{Readers: true},
	Summary: "add to counters and read them: each addition must count exactly once",
	Load: func(o Options) Load {
		g := &counter{newRotating(o, "counter")}
		g.generate, g.rare = g.choose, []func() (Op, bool){g.addToOldest}
		return withReaders(g, &g.pace, target{read: readOf})
	},
}

// largestAddend is the largest value added to a counter. Addends vary widely so that additions of unknown outcome
// rarely add up to one that was lost or applied twice.
const largestAddend = 1_000_000

// counter is the Load of the counter workload.
type counter struct{ *rotating }

func (g *counter) choose(int) Op {
	o := g.active[g.random.IntN(len(g.active))]
	if g.random.IntN(100) < readPercent {
		return Op{F: history.Read, Key: o.key, FollowerRead: g.random.IntN(2) == 0}
	}
	return g.add(o)
}

func (g *counter) add(o *object) Op {
	g.count(o)
	return Op{F: history.Add, Key: o.key, Value: history.Int(1 + g.random.IntN(largestAddend))}
}

func (g *counter) addToOldest() (Op, bool) {
	op := g.add(g.oldest)
	op.Class = classOldKey
	return op, true
}
