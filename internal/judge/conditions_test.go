package judge

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster"
	"coup/history"
	"coup/nemesis"
)

// verdictAfter returns the verdict of a report with one reason, once cast has seen it.
func verdictAfter(cast func(*checker.Report), r record.Reason) record.Verdict {
	report := checker.Report{Verdict: r.Verdict, Reasons: []record.Reason{r}}
	cast(&report)
	return report.Verdict
}

// lostWrite returns the loss of a write that was acknowledged and then missed at the given seconds.
func lostWrite(acknowledged, missed time.Duration) record.Reason {
	return record.Reason{Verdict: record.Violation, Checker: checker.NameConsistency, Anomaly: &record.Anomaly{
		Kind: record.AnomalyLostWrite, Since: acknowledged * time.Second, At: missed * time.Second}}
}

func TestUnseenSyncsPutOnlyLaterFailuresInDoubt(t *testing.T) {
	kill := func(unseen bool) func(*checker.Report) {
		e := nemesis.Event{Start: 10 * time.Second}
		e.Processes = map[string]cluster.ProcessState{"n1": {Lost: &cluster.LostData{Appended: 9, UnseenSyncs: unseen}}}
		return func(r *checker.Report) { doubtUnseenSyncs([]nemesis.Event{e}, r) }
	}
	require.Equal(t, record.Inconclusive, verdictAfter(kill(true), lostWrite(9, 12)))
	require.Equal(t, record.Violation, verdictAfter(kill(true), lostWrite(5, 6)))
	require.Equal(t, record.Violation, verdictAfter(kill(false), lostWrite(9, 12)))
}

func TestUnseenSyncsCountForTheKillsOfAScript(t *testing.T) {
	lost := map[string]cluster.ProcessState{"n1": {Lost: &cluster.LostData{Appended: 9, UnseenSyncs: true}}}
	kills := []nemesis.ScriptAction{{Install: nemesis.Event{Start: 10 * time.Second, Processes: lost}}}
	for _, healed := range []nemesis.Outcome{{Parts: kills}, {Combination: &nemesis.Combination{Actions: kills}}} {
		heal := nemesis.Event{Phase: nemesis.Heal, Start: 20 * time.Second, Outcome: healed}
		cast := func(r *checker.Report) { doubtUnseenSyncs([]nemesis.Event{heal}, r) }
		require.Equal(t, record.Inconclusive, verdictAfter(cast, lostWrite(9, 12)))
		require.Equal(t, record.Violation, verdictAfter(cast, lostWrite(5, 6)))
	}
}

func TestARivalPrimaryPutsOnlyItsPeriodInDoubt(t *testing.T) {
	observations := []record.Observation{{Node: "n1", Server: "a"},
		{Node: "n1", Server: "a", Rival: "b", Asked: 20 * time.Second, Time: 20 * time.Second},
		{Node: "n1", Server: "b", Asked: 30 * time.Second, Time: 30 * time.Second}}
	cast := func(r *checker.Report) { doubtRivalPrimaries(observations, r) }
	require.Equal(t, record.Inconclusive, verdictAfter(cast, lostWrite(25, 40)))
	require.Equal(t, record.Violation, verdictAfter(cast, lostWrite(5, 6)))
	require.Equal(t, record.Violation, verdictAfter(cast, lostWrite(35, 40)))
}

func TestADelayedReplicaPutsOnlyTheFinalReadsInDoubt(t *testing.T) {
	after := func(failure string) func(*checker.Report) {
		return func(r *checker.Report) { doubtDelayedReplica([]history.Op{{Error: failure}}, r) }
	}
	unread := record.Reason{Verdict: record.Unavailable, Anomaly: &record.Anomaly{Kind: record.AnomalyOperationOutage}}
	delayed := after(history.ErrorDelayedReplica + ": a replica waits")
	require.Equal(t, record.Inconclusive, verdictAfter(delayed, unread))
	require.Equal(t, record.Violation, verdictAfter(delayed, lostWrite(5, 6)))
	require.Equal(t, record.Unavailable, verdictAfter(after("a replica is behind"), unread))
}
