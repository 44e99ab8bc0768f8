package search

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/judge/failure"
	"coup/internal/run/runner"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/maintenance"
	"coup/nemesis/primitive"
	"coup/systems"
	"coup/systems/inprocess"
	"coup/workload"
)

func withMaintenance() runner.Setup {
	return runner.Setup{Options: runner.Defaults(), System: inprocess.NewRegisters(), Faults: slices.Concat(
		[]nemesis.Fault{primitive.KillLeader}, catalogue.MaintenanceFaults(maintenance.Operation{Name: "compact"}),
		catalogue.MaintenanceFaults(maintenance.Operation{Name: "backup"}))}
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
	require.Equal(t, "crashes in compact", avoidedAfter("compact+kill", true))
	broad, _ := a.setup(true)
	require.Subset(t, nemesis.Names(broad.Faults), []string{"kill-leader", "backup+kill", "compact+load"})
	require.NotContains(t, nemesis.Names(broad.Faults), "compact+crash-point")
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

func TestAFailureThatAnyCrashCausesDoesNotEndAnOperation(t *testing.T) {
	a := newAvoidance(withMaintenance())
	for _, fault := range []string{"compact+kill", "compact+idle-kill", "kill-leader"} {
		a.learn([]checker.Failure{{Signature: "lost write", Cause: failure.PowerLoss,
			Suspects: []checker.Suspect{{Fault: fault, Cause: failure.PowerLoss}}}})
	}
	s, _ := a.setup(false)
	require.Contains(t, nemesis.Names(s.Faults), "compact+load")
}

// Catches a wrong response to a watch that costs the search the operation during which it happened.
func TestAHarmlessAnomalyIsToleratedAndNotAvoided(t *testing.T) {
	planned := withMaintenance()
	a := newAvoidance(planned)
	a.learn([]checker.Failure{{Kind: record.AnomalyFloorDeletion, Cause: "compact",
		Suspects: []checker.Suspect{{Fault: "compact+load", Cause: "compact"}}}})
	s, avoided := a.setup(true)
	require.Equal(t, "nothing", avoided)
	require.Equal(t, []record.AnomalyKind{record.AnomalyFloorDeletion}, s.Options.Tolerated)
}

// declaring is a system whose client has the optional operations of the mvcc workload.
type declaring struct{ systems.System }

func (declaring) DeclaredOperations() []string {
	return []string{"read-at-and-write", workload.WatchProgress}
}

func TestAnOptionalOperationAccountsForItsFailures(t *testing.T) {
	s := withMaintenance()
	s.System, s.Options.Workload = declaring{s.System}, "mvcc"
	report := func(kind record.AnomalyKind, operation string) checker.Report {
		return checker.Report{DistinctFailures: []checker.Failure{{Kind: kind}, {Kind: record.AnomalyLostWrite}},
			Reasons: []record.Reason{{Anomaly: &record.Anomaly{Kind: kind, Operation: operation}}}}
	}
	var u subsets
	require.Len(t, u.learn(s, report(record.AnomalyWatchMissed, workload.WatchProgress)), 1)
	require.Empty(t, u.blamed, "it may have a second bug")
	u.learn(s, report(record.AnomalyWatchMissed, workload.WatchProgress))
	require.Empty(t, u.learn(s, report(record.AnomalyFailedWrite, "read-at-and-write")), "it damaged the data")
	require.Equal(t, []string{workload.WatchProgress, "read-at-and-write"}, u.blamed)
}

// Catches a search that never concentrates on maintenance, and one that passes on the strength of such clusters.
func TestSomeClustersConcentrateOnMaintenance(t *testing.T) {
	w := &world{bugs: []bug{partition}, own: catalogue.MaintenanceFaults(maintenance.Operation{Name: "compact"})}
	r := w.search(t, t.Context(), faults)
	var inMaintenance time.Duration
	for i, c := range r.Clusters {
		if !slices.Contains(nemesis.Names(w.setups[i].Faults), "pause-leader") {
			inMaintenance += c.Took
			require.Subset(t, nemesis.Names(w.setups[i].Faults), []string{"kill-node", "compact+rejoin"})
			require.False(t, suffices(c))
		}
	}
	require.InDelta(t, 0.5, inMaintenance.Seconds()/r.took.Seconds(), 0.25)
}

// Catches a search that gives up one fault after another, and ends each cluster, for an anomaly that needs no fault.
func TestAnAnomalyOfSQLIsToleratedAtOnce(t *testing.T) {
	planned := withMaintenance()
	planned.Options.Workload = "sql"
	a := newAvoidance(planned)
	a.learn([]checker.Failure{{Verdict: record.Violation, Kind: record.AnomalyIsolation, Signature: "objects: G2-item",
		Cause: "compact", Suspects: []checker.Suspect{{Fault: "compact+load", Cause: "compact"}}}})
	_, avoided := a.setup(false)
	require.Equal(t, "nothing", avoided)
	require.Equal(t, []string{"objects: G2-item"}, a.tolerated)
}

// Catches a search that passes although chance kept an operation out of the clusters that count.
func TestAClusterThatOmitsAnOperationByChanceCountsForNoPass(t *testing.T) {
	w := &world{bugs: []bug{partition}}
	for _, name := range []string{"a", "b", "c", "d", "e", "f"} {
		w.own = append(w.own, catalogue.MaintenanceFaults(maintenance.Operation{Name: name})...)
	}
	partial := 0
	for i, c := range w.search(t, t.Context(), faults).Clusters {
		if s := w.setups[i]; len(maintenance.Among(s.Faults)) < 6 && len(c.Report.Reasons) == 0 &&
			slices.Contains(nemesis.Names(s.Faults), "pause-leader") {
			require.False(t, suffices(c))
			partial++
		}
	}
	require.Positive(t, partial)
}

// suffices reports whether a cluster counts toward a pass.
func suffices(c Cluster) bool { return Result{Clusters: []Cluster{c}}.record().TestedEnough(c.Worker) }
