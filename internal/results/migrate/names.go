package migrate

import (
	"cmp"
	"slices"
	"strings"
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

// FaultName returns today's name of a built-in fault or group. The name may be written as in --faults, with a leading
// dash, an @event, a =value or a :weight, all of which are kept. custom lists the names of the system's own faults,
// which never change.
func FaultName(stored string, custom ...string) string {
	dash, name, suffix := splitItem(stored)
	if slices.Contains(custom, name) {
		return stored
	}
	return dash + cmp.Or(renamedFaults[strings.ToLower(name)], name) + suffix
}

// FaultNameOf is like [FaultName] for a record that does not say which faults are the system's own. system is the value
// of --system. Only raftnode has the renamed faults, so the same name in another system belongs to the user.
func FaultNameOf(system, stored string) string {
	_, name, _ := splitItem(stored)
	if system != "" && !strings.EqualFold(system, "raftnode") && !strings.EqualFold(name, "rest") {
		return stored
	}
	return FaultName(stored)
}

// splitItem splits an item of --faults into its name and the text on either side.
func splitItem(item string) (dash, name, suffix string) {
	name = strings.TrimLeft(item, " -")
	dash = item[:len(item)-len(name)]
	if end := strings.IndexAny(name, "@=: "); end >= 0 {
		name, suffix = name[:end], name[end:]
	}
	return dash, name, suffix
}
