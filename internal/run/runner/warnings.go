package runner

import (
	"fmt"
	"slices"

	"coup/internal/run/schedule"
	"coup/nemesis"
	"coup/nemesis/primitive"
)

// Warnings returns a sentence for each declaration of the system that is probably a mistake, or that cannot apply to
// this run.
func (s Setup) Warnings() (warnings []string) {
	if system, ok := s.System.(interface{ Warnings() []string }); ok {
		warnings = system.Warnings()
	}
	declared := traits(s.System)
	if declared.FileSystem != "" && !s.Options.LoseUnsynced {
		warnings = append(warnings, fmt.Sprintf("file_system = %q has no effect on kills, because they keep unsynced writes.",
			declared.FileSystem))
	}
	for _, f := range s.Faults {
		commanded := f.Custom && slices.Contains(f.Groups, "operator")
		if commanded && f.KeepsQuorum && !(schedule.Spec{Nodes: s.Options.Nodes}).KeepsQuorum(f) {
			warnings = append(warnings, fmt.Sprintf("An outage during the fault %s is not a failure. With fewer than three "+
				"nodes, that takes effect.quorum = \"kept\", and no effect that stops a node.", f.Name))
		}
	}
	_, ignored := s.upgradeRules()
	return slices.Concat(warnings, ignored)
}

// upgradeRules returns the broken patterns of the version that the run upgrades to, and the warnings about its file.
func (s Setup) upgradeRules() (broken, warnings []string) {
	system, ok := s.System.(interface {
		UpgradeRules(to string) (broken, warnings []string)
	})
	if !ok {
		return nil, nil
	}
	return system.UpgradeRules(UpgradeTarget(s.Faults))
}

// UpgradeTarget returns the version that one of the faults upgrades to, or "".
func UpgradeTarget(faults []nemesis.Fault) string {
	if i := slices.Index(nemesis.Names(faults), primitive.RollingUpgrade); i >= 0 {
		return faults[i].Value.Now
	}
	return ""
}
