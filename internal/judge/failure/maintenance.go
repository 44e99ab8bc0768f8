package failure

import (
	"fmt"
	"regexp"
	"slices"

	"coup/history"
	"coup/internal/format"
	"coup/nemesis"
	"coup/nemesis/catalogue"
)

// afterMaintenance returns the cause of a crash that was aimed at a maintenance operation.
func afterMaintenance(operation, crash string) string {
	return "maintenance " + operation + ", then " + crash
}

// maintenancePrefix matches the start of such a cause. The former cause has anyMaintenance instead.
var maintenancePrefix = regexp.MustCompile(`^maintenance(?: [^ ,]+)?, then `)

const anyMaintenance = "maintenance, then "

// maintained returns the nodes on which the fault's maintenance may have had an effect.
func (f *fault) maintained() (nodes []string) {
	for _, c := range f.Maintenance {
		if c.Outcome != history.Fail && !slices.Contains(nodes, c.Node) {
			nodes = append(nodes, c.Node)
		}
	}
	slices.Sort(nodes)
	return nodes
}

// onlyMaintains reports whether the fault ran a maintenance operation, and did nothing else.
func (f *fault) onlyMaintains() bool {
	return len(f.Maintenance) > 0 && len(f.Links)+len(f.killed)+len(f.paused)+len(f.hits) == 0 && f.Membership == nil
}

// withMaintenance adds the fault's maintenance, if any, to the description of its action.
func (f *fault) withMaintenance(action string) string {
	if len(f.maintained()) == 0 || f.source.Opaque {
		return action
	}
	fault, last := catalogue.Recorded(f.Event), f.Maintenance[len(f.Maintenance)-1]
	ran := f.names(f.maintained()) + " ran " + f.source.Operation
	if last.Idle {
		ran += " with the clients stopped"
	}
	switch s := fault.Scenario; {
	case f.onlyMaintains():
		return fmt.Sprintf("%s from %s to %s (%s)", ran, format.Time(f.begun), format.Time(last.End), f.source.Label())
	case s == nemesis.DuringCatchUp:
		return action + ". Around its restart, " + ran
	case s == nemesis.DuringRejoin:
		return action + ". As that ended, " + ran
	case s == nemesis.DuringElection, s == nemesis.DuringReconfig, s == nemesis.WithStall:
		return action + ", while " + ran
	case last.Interrupted && last.Outcome != history.Fail:
		return ran + ". Before that had returned, " + action
	}
	return ran + ". Then " + action
}
