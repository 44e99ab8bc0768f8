package search

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/internal/judge/failure"
	"coup/internal/run/runner"
	"coup/internal/testing/inprocess"
	"coup/nemesis"
)

func withMaintenance() runner.Setup {
	return runner.Setup{Options: runner.Defaults(), System: inprocess.NewRegisters(), Faults: slices.Concat(
		[]nemesis.Fault{nemesis.KillLeader}, nemesis.Maintenance{Name: "compact"}.Faults(),
		nemesis.Maintenance{Name: "backup"}.Faults())}
}

func TestAnOperationIsAvoidedAfterItFailsInTwoScenarios(t *testing.T) {
	a := newAvoidance(withMaintenance())
	avoidedAfter := func(fault string, broad bool) string {
		a.learn([]checker.Failure{{Signature: "lost write", Cause: failure.PowerLoss,
			Suspects: []checker.Suspect{{Fault: fault, Cause: failure.PowerLoss}}}})
		_, avoided := a.setup(broad)
		return avoided
	}
	require.Equal(t, "compact+kill", avoidedAfter("compact+kill", false))
	require.Equal(t, "compact", avoidedAfter("compact+kill", true), "other power losses remain")
	require.Equal(t, "compact", avoidedAfter("compact+idle-kill", false))
}

func TestSubsetsIsolateAnOperationThatIsNeverSuspected(t *testing.T) {
	planned, uses := withMaintenance(), map[string]int{}
	var u subsets
	for cluster := range 100 {
		s, _ := newAvoidance(planned).setup(false, u.omit(planned, cluster)...)
		for _, operation := range operationsOf(s) {
			if uses[operation]++; operation == "compact" {
				u.learn(s, checker.Report{DistinctFailures: []checker.Failure{{Signature: "lost write"}}})
			}
		}
	}
	require.Less(t, uses["compact"], 25)
	require.Greater(t, uses["backup"], 50)
}
