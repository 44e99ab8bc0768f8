package nemesis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/cluster"
	"coup/history"
)

// MaintenanceGroup selects the faults of all maintenance operations. It also names their main strategy.
const MaintenanceGroup = "maintenance"

// Maintenance is something that coup asks the system to do, and at which it aims faults. Systems declare it as a
// [coup/systems.Maintenance], which describes the fields.
//
// An operation has one fault for each [Scenario], such as compact+kill, and its name is the group of those faults. So
// schedules, replays and searches need to know little about maintenance.
type Maintenance struct {
	Name, On  string
	Blocks    bool
	Timeout   time.Duration
	MinNodes  int
	Workloads []string

	Request   func(ctx context.Context, at cluster.Node, nodes []cluster.Node) (history.Type, error)
	Command   Command
	Operation history.F
}

// Validate returns a one-line error if the declaration is invalid.
func (m Maintenance) Validate() error {
	ways := slices.DeleteFunc([]bool{m.Request != nil, m.Command != nil, m.Operation != ""},
		func(set bool) bool { return !set })
	reserved := slices.Concat(Names(faults), Names(Ambient()), Groups(), Classes(), []string{"none", MaintenanceGroup})
	switch {
	case !customName.MatchString(m.Name):
		return errors.New("the name is not valid: use lowercase letters, digits and dashes")
	case slices.Contains(reserved, m.Name):
		return errors.New("the name already has a meaning in --faults: choose another")
	case len(ways) != 1:
		return errors.New("it needs exactly one of a command, a request and an operation of the workload")
	case !slices.Contains([]string{"", RoleLeader, RoleFollower}, m.On):
		return fmt.Errorf("on: %q is neither %s nor %s", m.On, RoleLeader, RoleFollower)
	case m.Timeout < 0 || m.Timeout > time.Minute:
		return fmt.Errorf("timeout: %v is not a duration of up to a minute", m.Timeout)
	case m.MinNodes < 0:
		return fmt.Errorf("min_nodes: %d is not a number of nodes", m.MinNodes)
	case m.Operation != "" && len(m.Workloads) == 0:
		return errors.New("workloads is missing: list those that have the operation")
	}
	return nil
}

// Faults returns the operation's fault for each scenario.
func (m Maintenance) Faults() (all []Fault) {
	for _, s := range scenarios {
		all = append(all, m.fault(s))
	}
	return all
}

func (m Maintenance) fault(s Scenario) Fault {
	m.Timeout = cmp.Or(m.Timeout, customTimeout)
	f := m.in(s)
	f.Name, f.maintenance, f.scenario = s.Of(m.Name), &m, s
	f.Groups, f.Strategy, f.OnRequest = []string{MaintenanceGroup, m.Name}, s.Strategy(), true
	f.Details, f.Value, f.Instant, f.Preferred, f.RealNodes = "", Value{}, false, false, true
	f.Proof = joinReasons("the operation succeeded, and has a visible effect", f.Proof)
	f.Patience = max(f.Patience, healTime+startTime) + 2*(maintenanceTries+1)*m.Timeout
	f.Uses = append(slices.Clone(f.Uses), toWait, m.possible)
	if f.Class != ClassOther {
		f.Takes = ClaimEverything
	}
	return f
}

// possible is the Ability that the operation needs.
func (m *Maintenance) possible(c cluster.Cluster) error {
	switch single := len(c.Nodes()) == 1; {
	case m.On == RoleFollower && single:
		return errors.New("a follower, which a single node does not have")
	case m.On != "" && !single && !cluster.TraitsOf(c).Leader:
		return toReportLeader(c)
	case m.Command != nil:
		return toCommand(c)
	}
	return nil
}

// findMaintenance returns the fault that a name such as compact+kill describes. It cannot be injected, because only
// the system knows how to perform the operation.
func findMaintenance(name string) (f Fault, found bool) {
	operation, s, _ := strings.Cut(name, "+")
	if !slices.Contains(scenarios, Scenario(s)) || !customName.MatchString(operation) {
		return f, false
	}
	return Maintenance{Name: operation}.fault(Scenario(s)), true
}

// Maintenance returns the name of the maintenance operation that the fault performs, or "".
func (f Fault) Maintenance() string {
	if f.maintenance == nil {
		return ""
	}
	return f.maintenance.Name
}

// Scenario returns the circumstances in which the fault performs maintenance, or "".
func (f Fault) Scenario() Scenario { return f.scenario }

// MaintenanceAmong returns the names of the operations that the faults perform, in order.
func MaintenanceAmong(faults []Fault) (names []string) {
	for _, f := range faults {
		if name := f.Maintenance(); name != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// FitMaintenance returns the selection without the operations of other workloads, or an error if the user named one.
// With onRequest, it also omits those that only the group Default has selected.
func (s Selection) FitMaintenance(workload string, onRequest bool) (Selection, error) {
	var unfit error
	all := s.faults
	s.faults = nil
	for _, f := range all {
		switch m := f.maintenance; {
		case m != nil && len(m.Workloads) > 0 && !slices.Contains(m.Workloads, workload):
			if unfit = fmt.Errorf("%s needs the workload %s", m.Name, strings.Join(m.Workloads, " or ")); s.Named(f) {
				return s, unfit
			}
		case m == nil, !onRequest, s.Named(f), slices.Contains(s.words, MaintenanceGroup), slices.Contains(s.words, m.Name):
			s.faults = append(s.faults, f)
		}
	}
	if len(s.faults) == 0 && len(all) > 0 {
		return s, cmp.Or(unfit, errors.New("only maintenance is left, which runs here only if you name it"))
	}
	return s, nil
}

// Requires reports whether a run must test a fault: the user has named it, or the operation that it runs under load.
func (s Selection) Requires(f Fault) bool {
	return s.Named(f) || f.scenario == UnderLoad && slices.Contains(s.words, f.Maintenance())
}

// OnlyMaintains reports whether the selection has maintenance, and otherwise at most the faults that reveal its damage.
// The adaptive schedule suits it better than a fixed interval.
func (s Selection) OnlyMaintains() bool {
	return len(MaintenanceAmong(s.faults)) > 0 && !slices.ContainsFunc(s.faults, func(f Fault) bool {
		return f.maintenance == nil && f.Name != killNode.Name && !f.SearchesCrashPoints()
	})
}
