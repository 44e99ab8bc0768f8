package catalogue

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/nemesis"
	"coup/nemesis/crashfault"
	"coup/nemesis/maintenance"
	"coup/nemesis/primitive"
)

// ValidateMaintenance returns a one-line error if the declaration is invalid.
func ValidateMaintenance(m maintenance.Operation) error {
	ways := slices.DeleteFunc([]bool{m.Request != nil, m.Command != nil, m.F != ""},
		func(set bool) bool { return !set })
	reserved := slices.Concat(nemesis.Names(faults), nemesis.Names(Ambient()), Groups(), nemesis.Classes(),
		[]string{"none", maintenance.Group})
	switch {
	case !nemesis.ValidName.MatchString(m.Name):
		return errors.New("the name is not valid: use lowercase letters, digits and dashes")
	case slices.Contains(reserved, m.Name):
		return errors.New("the name already has a meaning in --faults: choose another")
	case len(ways) != 1:
		return errors.New("it needs exactly one of a command, a request and an operation of the workload")
	case !slices.Contains([]string{"", nemesis.RoleLeader, nemesis.RoleFollower}, m.On):
		return fmt.Errorf("on: %q is neither %s nor %s", m.On, nemesis.RoleLeader, nemesis.RoleFollower)
	case m.Timeout < 0 || m.Timeout > time.Minute:
		return fmt.Errorf("timeout: %v is not a duration of up to a minute", m.Timeout)
	case m.MinNodes < 0:
		return fmt.Errorf("min_nodes: %d is not a number of nodes", m.MinNodes)
	case m.F != "" && len(m.Workloads) == 0:
		return errors.New("workloads is missing: list those that have the operation")
	}
	return nil
}

// FitMaintenance returns the selection without the operations of other workloads, or an error if the user named one.
// With onRequest, it also omits those that only the group Default has selected.
func (s Selection) FitMaintenance(workload string, onRequest bool) (Selection, error) {
	var unfit error
	all := s.faults
	s.faults = nil
	for _, f := range all {
		switch m := maintenance.OperationOf(f); {
		case m != nil && len(m.Workloads) > 0 && !slices.Contains(m.Workloads, workload):
			if unfit = fmt.Errorf("%s needs the workload %s", m.Name, strings.Join(m.Workloads, " or ")); s.Named(f) {
				return s, unfit
			}
		case m == nil, !onRequest, s.Named(f), slices.Contains(s.words, maintenance.Group), slices.Contains(s.words, m.Name):
			s.faults = append(s.faults, f)
		}
	}
	if len(s.faults) == 0 && len(all) > 0 {
		return s, cmp.Or(unfit, errors.New("only maintenance is left, which runs here only if you name it"))
	}
	return s, nil
}

// Requires reports whether a run must test a fault: the user has named it, or the operation that it runs under load.
func (s Selection) Requires(f nemesis.Fault) bool {
	return s.Named(f) || f.Scenario == nemesis.UnderLoad && slices.Contains(s.words, f.Maintenance)
}

// OnlyMaintains reports whether the selection has maintenance, and otherwise at most the faults that reveal its damage.
// The adaptive schedule suits it better than a fixed interval.
func (s Selection) OnlyMaintains() bool {
	return len(maintenance.Among(s.faults)) > 0 && !slices.ContainsFunc(s.faults, func(f nemesis.Fault) bool {
		return f.Maintenance == "" && f.Name != primitive.KillNode.Name && !crashfault.IsSearch(f)
	})
}
