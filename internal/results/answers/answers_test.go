package answers

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/checker/register"
	"coup/checker/stats"
	"coup/internal/results/rundir"
)

func textOf(a Answers, label string) string {
	for _, line := range a.Lines {
		if line.Label == label {
			return line.Text + line.Command
		}
	}
	return ""
}

// Catches a claim of linearizability, or of Porcupine's work, that goes beyond what was checked.
func TestTheHistoryIsCalledLinearizableOnlyIfItWasFoundSo(t *testing.T) {
	result := func(name string, v record.Verdict) []checker.Result {
		return []checker.Result{{Name: name, Verdict: v, Summary: "2 of 2 sets are consistent."}}
	}
	scope := func(porcupineKeys, porcupineOps, suspects int) *record.Scope {
		return &record.Scope{Keys: 9, LinearizableOps: 900, PorcupineKeys: porcupineKeys, PorcupineOps: porcupineOps,
			SuspectKeys: suspects}
	}
	for want, r := range map[string]checker.Report{
		"linearizable: 900 operations on 9 keys, all checked by Porcupine": {Scope: scope(9, 900, 0)},
		"linearizable: 900 operations on 9 keys; Porcupine checked 100 operations on 8 keys, and coup's own algorithm " +
			"the rest": {Scope: scope(8, 100, 0)},
		"linearizable: 900 operations on 9 keys; Porcupine checked 8 keys, and coup's own algorithm the rest": {
			Scope: scope(8, 0, 0)},
		"linearizable: 900 operations on 9 keys, checked by coup's own algorithm and not by Porcupine": {
			Scope: scope(0, 0, 0)},
		"not linearizable: 1 of 9 keys did not pass; Porcupine checked 950 operations on 9 keys": {
			Scope: scope(9, 950, 1), Checkers: result(checker.NameLinearizability, record.Violation)},
		"not linearizable": {Scope: scope(9, 900, 0), DistinctFailures: []checker.Failure{
			{Checker: checker.NameLinearizability, Verdict: record.Violation, Known: "link"}}},
		"linearizability is undecided: 1 of 9 keys did not pass; Porcupine checked 900 operations on 8 keys": {
			Scope: scope(8, 900, 1)},
		"loses data or repeats IDs between windows; the check of linearizability found nothing in 900 operations on 9 " +
			"keys, all checked by Porcupine": {Scope: scope(9, 900, 0), Checkers: result(checker.NameDurability, record.Violation)},
		"showed no anomaly, which proves nothing after a harness error": {Verdict: record.Harness, Scope: scope(9, 900, 0)},
		"satisfies the workload's model: 2 of 2 sets are consistent": {Scope: new(record.Scope),
			Checkers: result(checker.NameObjects, record.Pass)},
		"checked against the declared guarantee, stale-reads": {
			Scope: &record.Scope{Consistency: &record.Consistency{Guarantee: "stale-reads"}}},
		"no register was checked for linearizability": {Scope: &record.Scope{Keys: 9},
			Checkers: []checker.Result{{Name: checker.NameLinearizability, Verdict: record.Pass, Skipped: true}}},
		"linearizable: 70 operations on 7 keys, checked by coup's own algorithm and not by Porcupine": {
			Linearizability: register.LinearizabilityResult{Keys: 7, Ops: 70}},
	} {
		r.Stats.Invoked = 1
		require.Equal(t, want, textOf(Test{Report: r}.Answers(), History))
	}
}

func TestAnUnprovenFaultIsNotRuledOut(t *testing.T) {
	line, _ := CauseOf(checker.Failure{Uncertain: true})
	require.Equal(t, "Unknown: a fault had begun, but was not proven active.", line.Text)
	line, _ = CauseOf(checker.Failure{})
	require.Equal(t, "No fault is suspected.", line.Text)
}

func TestOnlyAPassHasSurvived(t *testing.T) {
	r := checker.Report{Verdict: record.Pass, Stats: stats.Stats{Invoked: 1}, Scope: &record.Scope{
		Injected: []string{"kill-leader"}, Injections: 2, Disruptions: &record.Disruptions{Kills: 2}}}
	const text = "2 kills (none seen to hit a leader), 0 partitions and 0 membership changes; 2 injections of kill-leader"
	require.Equal(t, text, textOf(Of("", r), survived))
	require.Equal(t, "none was measured", textOf(Of("", r), Failover))
	r.DistinctFailures = []checker.Failure{{Verdict: record.Violation, Known: "link"}}
	require.Equal(t, text, textOf(Of("", r), Faults))
	require.Equal(t, "only known failures were found in what was tested", Of("", r).Headline)
}

// Catches a count of 0 for what was not counted.
func TestAnUndercountedScopeClaimsNoTotals(t *testing.T) {
	r := checker.Report{Verdict: record.Pass, Scope: &record.Scope{Injected: []string{"split"}, Undercounted: true,
		Disruptions: &record.Disruptions{LeaderExits: 3}}}
	require.Equal(t, "at least 3 planned leader exits; split", textOf(Of("", r), survived))
	require.Empty(t, textOf(Of("", r), Failover))
	r.Scope.Disruptions.AddFailover(time.Second)
	require.Equal(t, "1.0s (1 measured)", textOf(Of("", r), Failover))
}

func TestAFailureLeadsWithWhatIsNeededToWorkOnIt(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	run := filepath.Join(dir, "windows", "7")
	require.NoError(t, os.MkdirAll(filepath.Join(run, rundir.DirPages), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(run, rundir.DirPages, "k3.html"), nil, 0o644))
	stale := checker.Failure{Verdict: record.Violation, Title: "n2 returned a stale value", Signature: "stale value",
		Checker: checker.NameLinearizability, Reasons: []int{0},
		Suspects: []checker.Suspect{{Fault: "split", Text: "n2 lost power after `fsync wal (old 1st)`. It lost 9 bytes."}}}
	r := checker.Report{Verdict: record.Violation,
		DistinctFailures: []checker.Failure{{Verdict: record.Unavailable, Title: "An outage", Signature: "outage"}, stale},
		Reasons: []record.Reason{{Checker: checker.NameLinearizability,
			Anomaly: &record.Anomaly{Key: "k3", Kind: record.AnomalyMissedWrite}}},
		Linearizability: register.LinearizabilityResult{Suspect: []register.KeyResult{{Key: "k3", Page: "k3.html"}}}}
	require.NoError(t, rundir.WriteVerdict(run, r))
	require.NoError(t, rundir.WriteJSON(filepath.Join(run, rundir.FileInfo), rundir.Info{Schema: rundir.Schema,
		Commit: "eeee", EarlierPasses: []rundir.Pass{
			{Commit: "aaaa", Injected: []string{"split"}},
			{Commit: "bbbb", Injected: []string{"split"}},
			{Commit: "cccc", Injected: []string{"kill-all"}},
			{Commit: "dddd", Injected: []string{"split"}, Unfixed: []string{"stale value"}},
			{Commit: "eeee", Injected: []string{"split"}}}}))
	r.DistinctFailures[1].In = "windows/7"
	a := Of(dir, checker.Report{Verdict: record.Violation, DistinctFailures: r.DistinctFailures})
	require.Equal(t, stale.Title, a.Headline)
	require.Equal(t, []Line{
		{Label: LikelyCause, Text: "n2 lost power after the first `fsync wal` since the node started."},
		{Label: Commits, Text: "passed at bbbb, failed at eeee: `git log bbbb..eeee`"},
		{Label: Reproduce, Command: "coup replay " + filepath.Join("windows", "7") + " --failure 2"},
		{Label: Evidence, Text: "the report of its run", Page: "windows/7/report.html"},
		{Label: Others, Text: "An outage"},
		{Label: History, Text: "not linearizable"},
		{Label: Porcupine, Text: "Porcupine's page for k3", Page: "windows/7/linearizability/k3.html"},
	}, a.Lines)
}

func TestOnlyHashesEnterTheCommandsOfARange(t *testing.T) {
	require.Equal(t, "git bisect start bbbb aaaa", Range{Good: "aaaa+12ab", Bad: "bbbb"}.Bisect())
	for _, r := range []Range{{"aaaa; id", "bbbb"}, {"aaaa", "--output=x"}, {"aaaa", "aaaa+12ab"}, {"", "bbbb"}} {
		require.Empty(t, r.Log()+r.Bisect())
		require.NotRegexp(t, "git|; id|output", r.String())
	}
}

// Catches the report of a membership hang that says that membership was not tested.
func TestTheFaultThatExposedAFailureIsNoGap(t *testing.T) {
	a := Of("", checker.Report{Verdict: record.Unavailable, Stats: stats.Stats{Invoked: 1},
		Scope: &record.Scope{UntestedClasses: []string{"clock", "membership"},
			Skipped: []record.SkippedFault{{Fault: "concurrent-reconfig", Attempted: true}}},
		DistinctFailures: []checker.Failure{{Verdict: record.Unavailable, Kind: record.AnomalyUnfinishedChange,
			Title: "A membership change never finished"}}})
	require.Equal(t, "A membership change never finished", a.Headline)
	require.Equal(t, "clock faults", textOf(a, NotTested))
}

func TestAPassNamesTheSnapshotsThatItNeverSaw(t *testing.T) {
	s := &record.Scope{Injected: []string{"isolate-leader"}, Snapshots: new(false)}
	gaps := func() string { return textOf(Of("", checker.Report{Verdict: record.Pass, Scope: s}), NotTested) }
	require.Equal(t, "no snapshot was seen", gaps())
	s.Snapshots = new(true)
	require.Equal(t, "whether a node caught up from a snapshot is unknown", gaps())
	s = s.Merge(&record.Scope{LogBounds: true})
	require.Equal(t, "no node was seen to catch up from a snapshot", gaps())
	s = s.Merge(&record.Scope{SnapshotInstalled: true})
	require.NotContains(t, gaps(), "snapshot")
}

// Catches a longest failover that hides the longer outage after a leader failed together with other nodes.
func TestALongerOutageIsNamedBesideTheFailovers(t *testing.T) {
	r := checker.Report{Verdict: record.Pass,
		Scope: &record.Scope{Disruptions: &record.Disruptions{LeaderKills: 4, Failovers: map[int64]int{700: 1}}}}
	r.Stats.Gap = record.Span{From: time.Second, To: 1710 * time.Millisecond}
	require.Equal(t, "700ms (1 measured)", textOf(Of("", r), Failover))
	r.Stats.Gap.To = 3300 * time.Millisecond
	require.Equal(t, "700ms (1 measured); longest outage of any kind 2.3s", textOf(Of("", r), Failover))
}

// Catches a report that counts partitions, and says that the network was not tested.
func TestPartsOfOtherFaultsAreNotCalledUntested(t *testing.T) {
	a := Of("", checker.Report{Verdict: record.Pass, Scope: &record.Scope{
		UntestedClasses: []string{"network", "process", "clock"}, Disruptions: &record.Disruptions{Partitions: 3}}})
	require.Equal(t, "process, clock faults; network faults on their own", textOf(a, NotTested))
}

func TestElectionsAndLongStallsAreNamed(t *testing.T) {
	answers := func(d record.Disruptions, outage time.Duration) Answers {
		scope := &record.Scope{Disruptions: &d}
		return Of("", checker.Report{Verdict: record.Pass, Scope: scope.Merge(scope),
			Stats: stats.Stats{Gap: record.Span{To: outage}}})
	}
	a := answers(record.Disruptions{Elections: 2, Failovers: map[int64]int{500: 1}, Stalled: 20 * time.Second,
		LongestStall: 15 * time.Second}, 0)
	require.Equal(t, "median 500ms, longest 500ms (2 measured, of 4 elections)", textOf(a, Failover))
	require.Equal(t, "coup or its machine did not run for 40.0s, and for up to 15.0s at a time", textOf(a, Stalled))
	a = answers(record.Disruptions{Stalled: 9 * time.Second, LongestStall: time.Second}, 40*time.Second)
	require.Equal(t, "none was measured; longest outage of any kind 40.0s", textOf(a, Failover))
	require.Empty(t, textOf(a, Stalled))
}
