package judge

import (
	"coup/checker"
	"coup/cluster/crashpoint"
	"coup/nemesis"
)

// crashHits returns the hits that an event records.
func crashHits(e nemesis.Event) (hits []checker.CrashHit) {
	for _, c := range e.CrashPoint.Hits() {
		hit := checker.CrashHit{Node: c.Node, Point: c.Hit.Point, At: e.Start, Others: c.Scope != "",
			ProcessOnly: c.Hit.Mode == crashpoint.Process}
		if nemesis.Recorded(e).SearchesCrashPoints() {
			hit.Repeat = c.Spell()
		}
		hits = append(hits, hit)
	}
	return hits
}
