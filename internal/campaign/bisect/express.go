package bisect

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/reconfig"
	"coup/nemesis/script"
)

const (
	// maxVariants is the most scripts that the search tries for one fault.
	maxVariants = 3
	// anyVictim names the node of a fault that has no role of its own. As a follow-up, it hits the previous target.
	anyVictim = "node"
	// defaultWait is about how long a script waits for an event by default.
	defaultWait = 10 * time.Second
	// slowdown is how many times longer than recorded a script waits for writes.
	slowdown = 6
)

// equivalents has the steps that inject a simple fault. TARGET stands for the recorded role of its node. A fault has
// several variants if the record does not say which of them it was.
var equivalents = map[string][]string{
	"kill-leader":          {"crash leader as old"},
	"kill-node":            {"crash TARGET as node"},
	"kill":                 {"crash TARGET as victim"},
	"kill-starting":        {"crash TARGET as node; start node; wait 1ms to 300ms; crash node"},
	"torn-write":           {"crash TARGET during fsync as node"},
	"kill-all":             {"crash all"},
	"stop-leader":          {"terminate leader as old"},
	"isolate-leader":       {"isolate leader as old"},
	"isolate-follower":     {"isolate follower as lagging"},
	"isolate":              {"isolate TARGET as victim"},
	"pause-leader":         {"pause leader as old"},
	"pause":                {"pause TARGET as victim"},
	"split":                {"partition leader+minority", "partition minority"},
	"one-way":              {"drop from leader to others", "drop from followers to leader"},
	"kill-isolated-leader": {"isolate leader as old; wait 200ms; crash old; start old"},
	"late-after-election": {"isolate leader as old; wait until leader other than old; wait until 10 writes",
		"hold leader as old; wait 100ms; isolate old; wait until leader other than old; heal; release"},
	"pause-isolated-leader": {"pause leader as old; isolate old; wait until leader other than old; resume old"},
	reconfig.ConcurrentReconfig: {
		"start spare node as new; race changes of new+follower",
		"start spare node as new; choose leader as old; partition old+new+minority as side; " +
			"choose follower except side as far; race changes of new+far; after 200ms: crash old; heal; " +
			"wait until leader other than old; start old",
		"add spare voter; load burst; wait until 1000 writes within 1m; load steady; crash leader as old; start old; " +
			"require catch-up",
	},
}

// stepsFor returns steps that inject a recorded fault and hold it, or nil if there are none.
func stepsFor(p nemesis.Planned, variant int) []script.Step {
	variants := variantsOf(p.Fault)
	if len(variants) == 0 || p.CrashHits != nil {
		return nil
	}
	target := cmp.Or(stateOf(p).Target, script.Any)
	text := strings.ReplaceAll(variants[variant%len(variants)], "TARGET", target)
	s, _ := script.Parse(text + "\n" + hold(p)) // it has no steps if the fault has lasted too long for a script
	return s.Steps
}

// variantsOf returns the scripts that may replace a fault. If none does the same, a part of the fault may suffice.
func variantsOf(name string) []string {
	const anySize = 3 // a cluster that is too small for a script fails to play it
	fault, _ := catalogue.Find(name)
	if variants, simple := equivalents[name]; simple {
		return variants
	}
	if len(fault.Steps) > 0 && !fault.Races { // the steps of a race lack its requests
		return []string{strings.Join(fault.Steps, "\n")}
	}
	var parts []string
	for _, simpler := range catalogue.Simpler(fault, anySize, false) {
		for _, steps := range equivalents[simpler] {
			parts = append(parts, steps+"; wait 1s") // the record lacks the times of the parts
		}
	}
	return parts
}

// hold returns the step that keeps a fault active as in the recorded run, or "" if it was healed at once. It counts
// writes where it can, because those mean the same on a slower machine.
func hold(p nemesis.Planned) string {
	state := stateOf(p)
	if p.State == nil {
		state.Held = p.HealAt - p.At
	}
	held := rounded(state.Held)
	switch {
	case held == 0:
		return ""
	case state.Writes == 0 || state.Tail >= state.Held/2:
		return fmt.Sprint("wait ", held)
	case slowdown*held > defaultWait:
		return fmt.Sprintf("wait until %d writes within %v", state.Writes, (slowdown * held).Round(time.Second))
	}
	return fmt.Sprintf("wait until %d writes", state.Writes)
}
