package adaptercheck

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster"
	"coup/internal/results/rundir"
	"coup/nemesis/reconfig"
)

// Catches advice to change a setting after a bug of the system, and a crash whose function is not named.
func TestACrashIsNamedAndHasNoRemedy(t *testing.T) {
	exit := func(node string) record.Reason {
		return record.Reason{Verdict: record.Violation, Checker: checker.NameProcesses, Text: node + " exited",
			Anomaly: &record.Anomaly{Kind: record.AnomalyExit, Nodes: []string{node}}}
	}
	report := checker.Report{
		Reasons: []record.Reason{exit("n4"), exit("n2"), {Verdict: record.Harness, Text: "n4 could not be removed"}},
		DistinctFailures: []checker.Failure{{Title: "n4 crashed: panic in client.Node", Kind: record.AnomalyExit,
			Nodes: []string{"n4"}, Reasons: []int{0, 1}}}}
	trial := []reconfig.TrialStep{{Name: "join", Detail: "n4 has not joined yet", Remedy: "change formation.join"}}
	require.Equal(t, []cluster.Capability{
		{Name: "join", Detail: "n4 has not joined yet"},
		{Name: "crash", Detail: "n4 crashed: panic in client.Node (n2 too)"},
	}, Checks(rundir.Record{}, report, trial, cluster.Traits{}))

	require.NotEmpty(t, Checks(rundir.Record{}, checker.Report{}, trial, cluster.Traits{})[0].Remedy)
}
