package proof

import (
	"slices"
	"strings"

	"coup/cluster/crashpoint"
	"coup/nemesis"
	"coup/nemesis/crashfault"
)

// atCrashPoint checks a fault that uses crash points against the report of the node's disk.
func (v *verifier) atCrashPoint(fault nemesis.Fault) {
	c, pattern := v.CrashPoint, crashfault.PatternOf(fault)
	switch {
	case c == nil, c.Hit == nil && pattern != "" && c.Missed == "":
		v.missing("no node reported a crash point")
	case !slices.Contains(v.Targets, c.Node):
		v.contradict("the crash point was armed on %s, but the targets are %s", c.Node, strings.Join(v.Targets, " "))
	case fault.Halts && v.Processes[c.Node].State == "running":
		v.contradict("%s still runs after the crash point", c.Node)
	case slices.ContainsFunc(c.Hits(), func(o *nemesis.CrashPoint) bool { return !slices.Contains(v.Targets, o.Node) }):
		v.contradict("a node that reported a crash point is not among the targets %s", strings.Join(v.Targets, " "))
	case c.Hit == nil || pattern == "":
	case crashpoint.OpOf(pattern) != crashpoint.OpOf(c.Hit.Point),
		// A pattern can match a part of a log line that the record does not keep.
		crashpoint.OpOf(pattern) != crashpoint.Log && !crashpoint.Match(pattern, c.Hit.Point):
		v.contradict("%s was stopped at %q, which does not match %q", c.Node, c.Hit.Point, pattern)
	}
}
