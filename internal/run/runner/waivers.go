package runner

import (
	"fmt"

	"coup/checker/record"
	"coup/internal/results/rundir"
	"coup/nemesis/catalogue"
	"coup/systems"
)

// waiversOf returns the doubts that a system accepts, or nil if it is not the user's.
func waiversOf(system systems.System) *rundir.Waivers {
	accepting, ok := system.(interface {
		Accepted() (doubts []string, inGo bool)
	})
	if !ok {
		return nil
	}
	doubts, inGo := accepting.Accepted()
	return &rundir.Waivers{Doubts: doubts, InGo: inGo}
}

// definitionsOf returns rundir.CheckOptions.Definitions.
func definitionsOf(system systems.System) map[string]string {
	if defining, ok := system.(interface{ Definitions() map[string]string }); ok {
		return defining.Definitions()
	}
	return nil
}

// untestedFaults returns a finding for each fault that the command requires, and that the run must skip.
func (s Setup) untestedFaults() (findings []record.Reason) {
	for _, l := range s.Skipped {
		if l.Waiver != "" {
			findings = append(findings, untestedFault(l))
		}
	}
	return findings
}

func untestedFault(l catalogue.LeftOut) record.Reason {
	return record.Reason{Verdict: record.Inconclusive, Checker: NameRun, Waiver: l.Waiver,
		Text: fmt.Sprintf("The required fault %s was not tested. It %s.", l.Fault.Name, skippedFault(l).Reason)}
}
