package migrate

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"coup/internal/plaintext"
)

// renamedFaults maps the former names of faults, of a recipe and of a group to today's.
var renamedFaults = map[string]string{
	"administrators":             "joint-reconfig",
	"concurrent-reconfiguration": "joint-reconfig",
	"island":                     "isolated-removal",
	"outdate-snapshot":           "superseded-snapshot",
	"rehang":                     "switch-upstream",
	"rest":                       "corruption",
	"strangers":                  "unknown-members",
}

// currentFaultName returns today's name of a built-in fault or group. The name may be written as in --faults, with a
// leading dash, an @event, a =value or a :weight, all of which are kept. custom lists the names of the system's own
// faults, which never change.
func currentFaultName(stored string, custom ...string) string {
	dash, name, suffix := splitItem(stored)
	if slices.Contains(custom, name) {
		return stored
	}
	return dash + cmp.Or(renamedFaults[strings.ToLower(name)], name) + suffix
}

// currentFaultNameOf is like currentFaultName for a record that does not say which faults are the system's own. system
// is the value of --system. Only raftnode has the renamed faults, so the same name in another system belongs to the
// user.
func currentFaultNameOf(system, stored string) string {
	if !isRaftnodeSystem(system) {
		return stored
	}
	return currentFaultName(stored)
}

func isRaftnodeSystem(name string) bool { return name == "" || strings.EqualFold(name, "raftnode") }

// splitItem splits an item of --faults into its name and the text on either side.
func splitItem(item string) (dash, name, suffix string) {
	name = strings.TrimLeft(item, " -'")
	dash = item[:len(item)-len(name)]
	if end := strings.IndexAny(name, "@=: '"); end >= 0 {
		name, suffix = name[:end], name[end:]
	}
	return dash, name, suffix
}

// formerGuarantees maps the synonyms that --consistency accepted to today's terms.
var formerGuarantees = map[string]string{
	"eventualconsistency":  "eventual",
	"eventuallyconsistent": "eventual",
	"linearisable":         "linearizable",
	"linearizability":      "linearizable",
	"monotonicread":        "monotonic-reads",
	"readmywrites":         "read-your-writes",
	"readyourownwrites":    "read-your-writes",
	"staleread":            "stale-reads",
}

// currentConsistency returns a stored value of --consistency in today's terms.
func currentConsistency(stored string) string {
	terms := strings.Split(stored, ",")
	for i, term := range terms {
		name, _, _ := strings.Cut(term, "=")
		for synonym, today := range formerGuarantees {
			if plaintext.Canonical(name, synonym) == synonym {
				terms[i] = today + term[len(name):]
			}
		}
	}
	return strings.Join(terms, ",")
}

// leadershipSetting matches the setting that says what a leader does when its time is over.
var leadershipSetting = regexp.MustCompile(`\batMax(Reign|LeaderTicks)\s+\w+`)

// Scenario returns the text of a scenario, such as a minimized one, in today's words.
func Scenario(stored string) string {
	words := strings.NewReplacer("atMaxReign", "atMaxLeaderTicks", "abdicate", "step-down")
	return leadershipSetting.ReplaceAllStringFunc(stored, words.Replace)
}
