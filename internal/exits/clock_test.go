package exits

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/cluster"
	"coup/nemesis"
	"coup/systems"
)

func TestAnExitAfterAClockJump(t *testing.T) {
	const guard, bug, s = "panic: the clock has jumped", "panic: runtime error: index out of range", time.Second
	for name, c := range map[string]struct {
		node, log string
		at        time.Duration
		rules     Rules
		want      checker.Verdict
		wantText  string
	}{
		"undeclared":          {"n1", guard, 11 * s, Rules{}, checker.Inconclusive, "max_clock_offset"},
		"just after healing":  {"n1", guard, 25 * s, Rules{}, checker.Inconclusive, "jump-clock had changed its clock"},
		"declared":            {"n1", guard, 11 * s, Rules{MaxClockOffset: s}, checker.Pass, "as the system may"},
		"within the limit":    {"n1", guard, 11 * s, Rules{MaxClockOffset: 9 * s}, checker.Violation, "changed its clock"},
		"a runtime error":     {"n1", bug, 11 * s, Rules{MaxClockOffset: s}, checker.Violation, "changed its clock"},
		"it has no guard":     {"n1", guard, 11 * s, Rules{NoClockGuard: true}, checker.Violation, "changed its clock"},
		"another node":        {"n2", guard, 11 * s, Rules{MaxClockOffset: s}, checker.Violation, "jumped"},
		"before the fault":    {"n1", guard, 9 * s, Rules{MaxClockOffset: s}, checker.Violation, "jumped"},
		"long after it":       {"n1", guard, 40 * s, Rules{MaxClockOffset: s}, checker.Violation, "jumped"},
		"later, and no clock": {"n1", "panic: no such entry", 25 * s, Rules{}, checker.Violation, "no such entry"},
	} {
		c.rules.Patterns = systems.CommonExitPatterns()
		lives := newLives()
		lives.Responded(c.node, s)
		context := Context{At: c.at, Load: 1}
		if c.at == 11*s {
			context.ActiveFault = "jump-clock"
		}
		// The exit may be noticed before the fault is recorded.
		all := []Exit{lives.Exit(cluster.Death{Node: c.node, Exit: "exit status 2", Log: []string{c.log}}, context)}
		if c.at == 11*s && c.want != checker.Violation {
			require.False(t, c.rules.EndsRun(all), name)
		}
		jump := nemesis.Outcome{Targets: []string{"n1"}, Clocks: map[string]cluster.ClockFaults{"n1": {Jump: -5 * s}}}
		lives.RecordFault(nemesis.Event{Fault: "jump-clock", Phase: nemesis.Install, Start: 10 * s, Outcome: jump}, "clock")
		lives.RecordFault(nemesis.Event{Fault: "jump-clock", Phase: nemesis.Heal, End: 20 * s, Outcome: jump}, "clock")
		found := c.rules.Finding(all, lives)
		require.Equal(t, c.want, found.Verdict, "%s: %s", name, found.Text)
		require.Contains(t, found.Text, c.wantText, name)
	}
}
