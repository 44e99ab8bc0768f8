package search

import (
	"context"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/judge/failure"
	"coup/internal/results/rundir"
	"coup/internal/run/imageplan"
	"coup/internal/run/runner"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/crashfault"
	"coup/systems/inprocess"
)

// A bug fails a cluster after some time, if the cluster has one of the faults that trigger it.
type bug struct {
	signature, cause string
	faults           []string
	after            time.Duration
}

// A world stands in for real clusters.
type world struct {
	bugs   []bug
	own    []nemesis.Fault // of the system
	now    time.Time
	setups []runner.Setup
	images int                               // the cluster that checks crash images; 0 if none does
	also   func(cluster int) []record.Reason // further reasons; may be nil
	// checkers returns the results of a cluster's checkers. It may be nil.
	checkers func(cluster int) []checker.Result
}

func (w *world) run(_, _ context.Context, s runner.Setup, _ Member) (runner.Conclusion, error) {
	w.setups = append(w.setups, s)
	if err := s.Options.Validate(s.Faults); err != nil {
		return runner.Conclusion{}, err
	}
	r, took := checker.Report{Verdict: record.Pass}, s.Options.Duration
	if w.checkers != nil {
		r.Checkers = w.checkers(len(w.setups))
	}
	for _, b := range w.bugs {
		i := slices.IndexFunc(s.Faults, func(f nemesis.Fault) bool { return slices.Contains(b.faults, f.Name) })
		if i < 0 || b.after > took || b.cause == failure.PowerLoss && !s.Options.LoseUnsynced {
			continue
		}
		took = b.after
		r.Reasons = []record.Reason{{Verdict: record.Violation, Checker: checker.NameProcesses, Text: b.signature}}
		r.DistinctFailures = []checker.Failure{{Title: b.signature, Signature: b.signature, Cause: b.cause, Symptoms: 1,
			Verdict: record.Violation, Checker: checker.NameProcesses, Proof: []string{b.signature},
			Suspects: []checker.Suspect{{Fault: s.Faults[i].Name, Cause: b.cause}}}}
	}
	if w.also != nil {
		r.Reasons = append(r.Reasons, w.also(len(w.setups))...)
	}
	for _, reason := range r.Reasons {
		r.Verdict = record.Worst(r.Verdict, reason.Verdict)
	}
	failure.Label(r.DistinctFailures, s.KnownFailures())
	if w.now = w.now.Add(took); len(w.setups) == w.images {
		r.Scope = &record.Scope{CrashImages: &record.CrashImages{Took: s.Images.Owed}}
	}
	return runner.Conclusion{Report: r, Dir: s.Options.Results + "/runs/run/cluster"}, nil
}

func (w *world) search(t *testing.T, ctx context.Context, faults string, known ...checker.KnownFailure) Result {
	t.Helper()
	all, err := catalogue.Parse(faults)
	require.NoError(t, err)
	all = append(all, w.own...)
	o := runner.Defaults()
	o.Duration, o.Overtime, o.Adaptive, o.Required, o.Results = 10*time.Minute, time.Minute, true,
		[]string{all[0].Name}, t.TempDir()
	o.EssentialsFrom, o.Environment = o.Duration, "netns"
	r, err := Search{KeepGoing: true, Run: w.run, Starting: func(int, string) {}, Now: func() time.Time { return w.now },
		Setup: runner.Setup{Options: o, Faults: all, System: inprocess.NewRegisters(), Observer: runner.Silent{},
			Known: known}}.Do(ctx, t.Context())
	require.NoError(t, err)
	require.NoError(t, r.Unwritten)
	return r
}

var (
	kills     = []string{"kill-leader", "kill-all", "kill-node"}
	unsynced  = bug{"crash: bad snapshot", failure.PowerLoss, kills, 10 * time.Second}
	restart   = bug{"crash: bad ID", failure.Kill, kills, 15 * time.Second} // hidden by unsynced under each of its faults
	partition = bug{"crash: two leaders", failure.Partition, []string{"split", "bridge"}, 30 * time.Second}
)

const faults = "kill-leader,kill-all,kill-node,split,bridge,pause-leader"

func entry(b bug) checker.KnownFailure {
	return checker.KnownFailure{Signature: b.signature, Causes: []string{b.cause}, Link: "https://example.org/1"}
}

func signatures(r Result) (all []string) {
	for _, f := range r.Report.DistinctFailures {
		all = append(all, f.Signature)
	}
	return all
}

func TestFailedClustersCheckImagesUntilOneHas(t *testing.T) {
	w := &world{bugs: []bug{unsynced, restart, partition}, images: 2}
	w.search(t, t.Context(), faults+",crash-point")
	owed := imageplan.Policy{After: imageplan.AnyFailure, Owed: 75 * time.Second}
	require.Equal(t, []imageplan.Policy{owed, owed, {After: imageplan.NoFailure}},
		[]imageplan.Policy{w.setups[0].Images, w.setups[1].Images, w.setups[2].Images})
	require.True(t, w.setups[1].ImagePlan().Records, "it must not avoid power losses altogether")
}

func TestOneBugDoesNotHideTheNext(t *testing.T) {
	w := &world{bugs: []bug{unsynced, restart, partition}}
	r := w.search(t, t.Context(), faults, entry(unsynced))
	require.ElementsMatch(t, []string{unsynced.signature, restart.signature, partition.signature}, signatures(r))
	require.Equal(t, record.Violation, r.Report.Verdict, "the known failure must not excuse the others")
	require.InDelta(t, 600, r.took.Seconds(), minCluster.Seconds(), "it must use its time")
	require.NotEqual(t, w.setups[0].Options.Seed, w.setups[1].Options.Seed)

	_, stored, err := rundir.LatestVerdict(w.setups[0].Options.Results)
	require.NoError(t, err)
	require.Equal(t, record.Violation, stored.Verdict, "latest must not be the last cluster, which passed")
	require.Len(t, stored.DistinctFailures, 3)
}

func TestASearchKeepsTheCheckersThatPassedInEveryCluster(t *testing.T) {
	w := &world{bugs: []bug{unsynced}, checkers: func(cluster int) []checker.Result {
		objects := checker.Result{Name: checker.NameObjects, Verdict: record.Pass}
		if cluster == 2 {
			objects.Verdict = record.Inconclusive
		}
		return []checker.Result{objects, {Name: checker.NameConsistency, Verdict: record.Pass, Summary: "All do."}}
	}}
	r := w.search(t, t.Context(), faults)
	want := checker.Result{Name: checker.NameConsistency, Verdict: record.Pass, Summary: "Cluster 1: All do."}
	require.Equal(t, []checker.Result{want}, r.Report.Checkers[1:])
}

func TestBugsWithOneSignatureStayApart(t *testing.T) {
	torn := bug{unsynced.signature, "torn-write", []string{"torn-write"}, 5 * time.Second}
	r := (&world{bugs: []bug{unsynced, torn}}).search(t, t.Context(), faults+",torn-write")
	require.Equal(t, []string{unsynced.signature, unsynced.signature}, signatures(r))
	require.Equal(t, []string{"#1 (torn-write)", "#2 (power loss)"}, []string{r.Table()[1][5], r.Table()[2][5]})
}

// Catches a search that gives up all crash points because one bug showed both in the first start and later.
func TestTheSearchForCrashPointsEndsIfItRepeatsAFailureWithoutAHit(t *testing.T) {
	all, err := catalogue.Parse(faults + ",crash-point")
	require.NoError(t, err)
	a := newAvoidance(runner.Setup{Options: runner.Defaults(), Faults: all})
	searchesAfter := func(firstStart bool) bool {
		a.learn([]checker.Failure{{Signature: "crash: old epoch", Checker: checker.NameProcesses,
			Suspects: []checker.Suspect{{Fault: crashfault.SearchName, FirstStart: firstStart}}}})
		s, _ := a.setup(false)
		return slices.ContainsFunc(s.Faults, crashfault.Uses)
	}
	require.True(t, searchesAfter(true))
	require.True(t, searchesAfter(false))
	require.False(t, searchesAfter(false))
}

func TestTheSearchForCrashPointsGoesOnWithoutThePointsThatFailed(t *testing.T) {
	all, err := catalogue.Parse(faults + ",crash-point")
	require.NoError(t, err)
	a := newAvoidance(runner.Setup{Options: runner.Defaults(), Faults: all})
	var points []string
	for i := range mostPointFailures {
		points = append(points, "fsync "+string(rune('a'+i)))
		a.learn([]checker.Failure{{Signature: "crash: old epoch", Checker: checker.NameProcesses,
			Suspects: []checker.Suspect{{Fault: crashfault.SearchName, Points: points[i:]}}}})
		for broad, goesOn := range map[bool]bool{false: i+1 < mostPointFailures, true: i == 0} {
			s, _ := a.setup(broad)
			require.Equal(t, goesOn, slices.ContainsFunc(s.Faults, crashfault.IsSearch), "%d, %t", i, broad)
			if goesOn {
				require.Equal(t, points, s.Options.AvoidedPoints)
			}
		}
	}
}

func TestLaterClustersStillOweTheEssentials(t *testing.T) {
	w := &world{bugs: []bug{unsynced}}
	w.search(t, t.Context(), faults, entry(unsynced))
	for i, s := range w.setups {
		require.True(t, s.Options.Spec(s.Faults).RequiresEssentials(), "cluster %d", i+1)
	}
}

func TestWithoutAFailureASearchIsAnOrdinaryRun(t *testing.T) {
	w := &world{}
	r := w.search(t, t.Context(), faults, entry(unsynced))
	require.Len(t, w.setups, 1)
	require.Equal(t, 10*time.Minute, w.setups[0].Options.Duration)
	require.Equal(t, r.Clusters[0].Conclusion, r.Conclusion)
	r.Clusters[0].Dir = t.TempDir()
	require.NoError(t, rundir.WriteJSON(filepath.Join(r.Clusters[0].Dir, rundir.FileInfo),
		rundir.Info{Schema: rundir.Schema}))
	split := func(outcome nemesis.Outcome) {
		e := nemesis.Event{Fault: "split", Phase: nemesis.Install, Outcome: outcome}
		line, err := json.Marshal(e)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(filepath.Join(r.Clusters[0].Dir, rundir.FileFaults), append(line, '\n'), 0o600))
	}
	split(nemesis.Outcome{Result: nemesis.ResultInstalled})
	require.Empty(t, r.Unseen(), "it needs a power loss")
	r.Known[0].Causes = []string{failure.Partition}
	require.Len(t, r.Unseen(), 1)

	split(nemesis.Outcome{Result: nemesis.ResultIndeterminate})
	require.Empty(t, r.Unseen(), "without a fault, it could not have occurred")
	r.Known[0].Causes = []string{"no fault"}
	require.Len(t, r.Unseen(), 1)
}

func TestKnownFailuresPassOnlyIfEnoughWasTested(t *testing.T) {
	always := func(verdict record.Verdict, name string) func(int) []record.Reason {
		gap := map[string]string{checker.NameCoverage: record.GapCoverage}[name]
		return func(int) []record.Reason {
			return []record.Reason{{Verdict: verdict, Checker: name, Text: "x", Gap: gap}}
		}
	}
	inSecond := func(verdict record.Verdict, name string) func(int) []record.Reason {
		return func(cluster int) []record.Reason {
			return always(verdict, name)(cluster)[:map[bool]int{true: 1}[cluster == 2]]
		}
	}
	otherCause := entry(unsynced)
	otherCause.Causes = []string{"torn-write"}
	for name, c := range map[string]struct {
		faults string
		known  checker.KnownFailure
		also   func(int) []record.Reason
		want   record.Verdict
	}{
		"known":                {faults, entry(unsynced), nil, record.Pass},
		"another cause":        {faults, otherCause, nil, record.Violation},
		"one short cluster":    {faults, entry(unsynced), inSecond(record.Inconclusive, checker.NameCoverage), record.Pass},
		"only short clusters":  {faults, entry(unsynced), always(record.Inconclusive, checker.NameCoverage), record.Inconclusive},
		"an undecided history": {faults, entry(unsynced), inSecond(record.Inconclusive, checker.NameObjects), record.Inconclusive},
		"a harness error":      {faults, entry(unsynced), inSecond(record.Harness, checker.NameHarness), record.Harness},
	} {
		t.Run(name, func(t *testing.T) {
			r := (&world{bugs: []bug{unsynced}, also: c.also}).search(t, t.Context(), c.faults, c.known)
			require.Equal(t, c.want, r.Report.Verdict, "%v", r.Report.Reasons)
			require.Equal(t, []string{unsynced.signature}, signatures(r))
		})
	}
}

func TestASearchNeverPassesByLeavingOutEveryFault(t *testing.T) {
	w := &world{bugs: []bug{partition}}
	r := w.search(t, t.Context(), "split,bridge", entry(partition))
	require.Equal(t, record.Inconclusive, r.Report.Verdict)
	require.LessOrEqual(t, r.took, 11*time.Minute+partition.after)
	for _, s := range w.setups {
		require.NotEmpty(t, s.Faults)
	}
}

func TestAnInterruptKeepsTheFailuresAndPreventsAPass(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	w := &world{bugs: []bug{unsynced}, also: func(cluster int) []record.Reason {
		if cluster == 3 {
			interrupt()
		}
		return nil
	}}
	r := w.search(t, ctx, faults, entry(unsynced))
	require.Len(t, r.Clusters, 3)
	require.Equal(t, record.Inconclusive, r.Report.Verdict)
	require.Equal(t, []string{unsynced.signature}, signatures(r))
}

func TestTheWatchdogEndsAStalledCluster(t *testing.T) {
	stops := 0
	w := &watchdog{Observer: runner.Silent{}, stop: func() { stops++ }, failed: func() {},
		patience: time.Minute}
	w.Progress(runner.Progress{Now: time.Second, Left: time.Hour, OK: 5})
	w.Progress(runner.Progress{Now: time.Minute, Left: time.Hour, OK: 5})
	require.Zero(t, stops)
	w.Progress(runner.Progress{Now: 2 * time.Minute, Left: time.Hour, OK: 5})
	require.Equal(t, 1, stops)
	require.True(t, w.stalled)
}

// Catches a lost write that passes as a known stale value, because its cluster stopped before the final reads.
func TestKnownStaleValuesDoNotEndACluster(t *testing.T) {
	w := &world{}
	w.search(t, t.Context(), faults, checker.KnownFailure{Signature: "stale value", Link: "x"})
	require.False(t, w.setups[0].Options.StopAtViolation)
	require.Equal(t, 10*time.Minute, w.setups[0].Options.Duration, "a pass must cover the whole duration")
}

func TestOnlyFaultsWithTheSameEffectAreAvoided(t *testing.T) {
	all, err := catalogue.Parse("full-disk,fail-write,slow-fsync,torn-write,split,bridge,lose-response")
	require.NoError(t, err)
	a := newAvoidance(runner.Setup{Options: runner.Defaults(), Faults: all})
	a.learn([]checker.Failure{{Suspects: []checker.Suspect{{Fault: "full-disk", Cause: "full-disk"}}},
		{Suspects: []checker.Suspect{{Fault: "split", Cause: failure.Partition}}}})
	s, _ := a.setup(true)
	require.ElementsMatch(t, []string{"slow-fsync", "torn-write", "lose-response"}, nemesis.Names(s.Faults))
}

func TestTheCauseIsAvoidedAndNotTheClassOfItsFault(t *testing.T) {
	causes := map[string][]string{
		"stalled disk": {"stall-leader"},
		"late message": {"late-after-election", "late-after-restart", "late-after-snapshot", "late-after-reconfig"},
		"lost message": {"lose-response", "reset-connection"},
		"torn-write":   {"torn-write"},
	}
	list := faults + ",slow-fsync,full-disk,grow"
	for _, names := range causes {
		list += "," + strings.Join(names, ",")
	}
	all, err := catalogue.Parse(list)
	require.NoError(t, err)
	for cause, names := range causes {
		for _, name := range names {
			a := newAvoidance(runner.Setup{Options: runner.Defaults(), Faults: all})
			a.learn([]checker.Failure{{Known: "x", Suspects: []checker.Suspect{{Fault: name, Cause: cause}}}})
			s, _ := a.setup(true)
			require.ElementsMatch(t, names, nemesis.Without(nemesis.Names(all), nemesis.Names(s.Faults)...), name)
		}
	}
}

func TestAControlFollowsTheVerdictIfItCanYieldAnEntry(t *testing.T) {
	for specific, want := range map[bool][]string{true: {"run", "violation", "run"}, false: {"run", "violation"}} {
		var order []string
		s := Search{Controlled: true,
			Setup: runner.Setup{Options: runner.Defaults(), System: inprocess.NewRegisters(), Observer: runner.Silent{}}}
		s.Setup.Options.Results = t.TempDir()
		s.Announce = func(r Result, _ time.Duration) { order = append(order, string(r.Report.Verdict)) }
		s.Run = func(context.Context, context.Context, runner.Setup, Member) (runner.Conclusion, error) {
			order = append(order, "run")
			c := concludedBy(record.Reason{Verdict: record.Violation})
			c.Report.DistinctFailures = []checker.Failure{{Signature: "crash: a", Kind: record.AnomalyCorruptState,
				Specific: specific, Suspects: []checker.Suspect{{ID: 1}}}}
			return c, nil
		}
		_, err := s.Do(t.Context(), t.Context())
		require.NoError(t, err)
		require.Equal(t, want, order)
	}
}
