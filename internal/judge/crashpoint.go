package judge

import (
	"coup/checker/record"
	"coup/cluster/crashpoint"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/crashfault"
)

// crashHits returns the hits that an event records.
func crashHits(e nemesis.Event) (hits []record.CrashHit) {
	for _, c := range e.CrashPoint.Hits() {
		hit := record.CrashHit{Node: c.Node, Point: c.Hit.Point, At: e.Start, Others: c.Scope != "",
			ProcessOnly: c.Hit.Mode == crashpoint.Process}
		if crashfault.IsSearch(catalogue.Recorded(e)) {
			hit.Repeat = crashfault.Spell(c)
		}
		hits = append(hits, hit)
	}
	return hits
}
