package proof

import (
	"slices"
	"strings"

	"coup/cluster/crashpoint"
	"coup/nemesis"
)

// atCrashPoint checks a fault that uses crash points against the report of the node's disk.
func (j *judge) atCrashPoint(fault nemesis.Fault) {
	c, pattern := j.CrashPoint, fault.CrashPattern()
	switch {
	case c == nil, c.Hit == nil && pattern != "" && c.Missed == "":
		j.lack("no node reported a crash point")
	case !slices.Contains(j.Targets, c.Node):
		j.contradict("the crash point was armed on %s, but the targets are %s", c.Node, strings.Join(j.Targets, " "))
	case fault.Halts && j.Processes[c.Node].State == "running":
		j.contradict("%s still runs after the crash point", c.Node)
	case slices.ContainsFunc(c.Hits(), func(o *nemesis.CrashPoint) bool { return !slices.Contains(j.Targets, o.Node) }):
		j.contradict("a node that reported a crash point is not among the targets %s", strings.Join(j.Targets, " "))
	case c.Hit == nil || pattern == "":
	case crashpoint.OpOf(pattern) != crashpoint.OpOf(c.Hit.Point),
		// A pattern can match a part of a log line that the record does not keep.
		crashpoint.OpOf(pattern) != crashpoint.Log && !crashpoint.Match(pattern, c.Hit.Point):
		j.contradict("%s was stopped at %q, which does not match %q", c.Node, c.Hit.Point, pattern)
	}
}
