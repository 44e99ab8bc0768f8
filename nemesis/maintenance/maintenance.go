// Package maintenance implements the faults that run a maintenance operation of a system, alone or beside another
// fault.
package maintenance

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"coup/cluster"
	"coup/history"
	"coup/nemesis"
)

// Group selects the faults of all maintenance operations. It also names their main strategy.
const Group = "maintenance"

// Operation is something that coup asks the system to do, and at which it aims faults. Systems declare it as a
// [coup/systems.Maintenance], which describes the fields.
//
// An operation has one fault for each [nemesis.Scenario], such as compact+kill, and its name is the group of those
// faults. So schedules, replays and searches need to know little about maintenance.
type Operation struct {
	Name, On  string
	Blocks    bool
	Timeout   time.Duration
	MinNodes  int
	Workloads []string

	Request func(ctx context.Context, at cluster.Node, nodes []cluster.Node) (history.Type, error)
	Command nemesis.Command
	F       history.F // an operation of the workload
}

// Fault fills in f as the operation's fault for a scenario.
func (m *Operation) Fault(s nemesis.Scenario, f nemesis.Fault) nemesis.Fault {
	m.Timeout = cmp.Or(m.Timeout, nemesis.CommandTimeout)
	f.Name, f.Maintenance, f.Scenario = s.Of(m.Name), m.Name, s
	f.Groups, f.Strategy, f.OnRequest = []string{Group, m.Name}, StrategyOf(s), true
	f.Details, f.Value, f.Instant, f.Preferred, f.RealNodes = "", nemesis.Value{}, false, false, true
	f.Proof = nemesis.JoinReasons("the operation succeeded, and has a visible effect", f.Proof)
	f.Patience = max(f.Patience, nemesis.HealTime+nemesis.StartTime) + 2*(maintenanceTries+1)*m.Timeout
	f.Uses = append(slices.Clone(f.Uses), nemesis.ToWait, m.possible)
	if f.Class != nemesis.ClassOther {
		f.Takes = nemesis.ClaimEverything
	}
	return f.Configured(m)
}

// OperationOf returns the operation that a fault performs, or nil.
func OperationOf(f nemesis.Fault) *Operation { return nemesis.ConfigOf[Operation](f) }

// possible is the Ability that the operation needs.
func (m *Operation) possible(c cluster.Cluster) error {
	switch single := len(c.Nodes()) == 1; {
	case m.On == nemesis.RoleFollower && single:
		return errors.New("a follower, which a single node does not have")
	case m.On != "" && !single && !cluster.TraitsOf(c).Leader:
		return nemesis.ToReportLeader(c)
	case m.Command != nil:
		return nemesis.ToCommand(c)
	}
	return nil
}

// Among returns the names of the operations that the faults perform, in order.
func Among(faults []nemesis.Fault) (names []string) {
	for _, f := range faults {
		if name := f.Maintenance; name != "" && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}
