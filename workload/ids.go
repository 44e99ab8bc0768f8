package workload

import "coup/history"

var idsWorkload = Definition{
	Name: "unique-ids", Checker: "ids",
	Summary: "generate IDs: no ID may be returned twice",
	Load: func(o Options) Load {
		g := &ids{newPace(o.withDefaults(), "ids")}
		g.created = 1
		g.generate = func(int) Op { return Op{F: history.Generate, Key: g.key(1)} }
		return g
	},
}

// ids is the Load of the unique-ids workload. All requests use the same key, so a store may keep one sequence per key.
type ids struct{ pace }

// Final implements Load: one more ID is generated.
func (g *ids) Final(o FinalReadOptions) Final {
	o.Keys, o.FirstProcess, o.F = g.keys(), g.UnusedProcess(), history.Generate
	return NewFinalReads(o)
}
