package report

import (
	"coup/checker"
	"coup/nemesis"
)

// crashHits returns the hit that an event records, if there is one.
func crashHits(e nemesis.Event) []checker.CrashHit {
	c := e.CrashPoint
	if c == nil || c.Hit == nil {
		return nil
	}
	hit := checker.CrashHit{Node: c.Node, Point: c.Hit.Point, At: e.Start}
	if e.Fault == nemesis.CrashPointSearch {
		hit.Repeat = c.Spell()
	}
	return []checker.CrashHit{hit}
}
