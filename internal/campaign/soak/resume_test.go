package soak

import (
	"encoding/json"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/doubt"
	"coup/checker/record"
	"coup/history"
	"coup/internal/judge"
	"coup/internal/judge/exits"
	"coup/internal/results/migrate"
	"coup/internal/results/report"
)

// resumeAndEnd resumes a recorded soak, ends it at once, and returns its verdict. A later check must agree.
func resumeAndEnd(t *testing.T, k *soaking) record.Verdict {
	k.Resume = k.report.Dir
	again, err := k.Soak.begin(t.Context())
	require.NoError(t, err)
	require.NoError(t, again.mark.Close())
	require.NoError(t, again.appendRecord(soakFile{Ended: &endRecord{Windows: again.recorded}}))
	checked, err := Check(t.Context(), k.report.Dir)
	require.NoError(t, err)
	require.Equal(t, again.report.Verdict, checked.Verdict)
	return checked.Verdict
}

// Catches a soak that passes because it was killed during or after an outage, and resumed on a new cluster.
func TestAnOutageOutlastsAResume(t *testing.T) {
	for length, want := range map[int]record.Verdict{10: record.Pass, 30: record.Inconclusive} {
		for _, last := range []history.Type{history.OK, history.Fail} {
			e := record.Evidence{Timeline: record.Timeline{Load: 1}}
			for i := range length {
				at := time.Duration(i+1) * time.Second
				e.Ops = append(e.Ops, history.Op{F: history.Read, Key: "k", Outcome: history.Fail, Invoke: at, Return: at + 1})
			}
			e.Ops[0].Outcome, e.Ops[length-1].Outcome = history.OK, last
			killed := checker.Judge(t.Context(), e, checker.Options{AllowNoFaults: true})
			require.Equal(t, want, resumeAndEnd(t, soakDir(t, windowRecord{Report: killed, Early: true})), "%v", killed.Reasons)
		}
	}
}

func TestFailuresOfAnInterruptedWindowOutlastAResume(t *testing.T) {
	for _, r := range []record.Reason{
		{Verdict: record.Inconclusive, Checker: checker.NameProcesses},
		{Verdict: record.Inconclusive, Checker: checker.NameCoverage, Doubt: doubt.Unproven},
		{Verdict: record.Inconclusive, Checker: checker.NameObjects, Doubt: doubt.Undecided},
		{Verdict: record.Harness, Checker: checker.NameHarness},
	} {
		k := soakDir(t, windowRecord{Report: checker.Report{Reasons: []record.Reason{r}}, Early: true})
		require.Equal(t, record.Inconclusive, resumeAndEnd(t, k), r.Checker)
	}
}

func TestAnExitAfterTheLastWindowOutlastsAResume(t *testing.T) {
	k := soakDir(t, windowRecord{})
	rest := judge.Remainder{Rules: exits.Rules{Past: exits.Past{Served: []string{"n1"}}},
		Incidents: []record.Incident{{Kind: record.IncidentExit, Node: "n1", Exit: &record.Exit{Status: "exit status 1"}}}}
	require.NoError(t, k.appendRecord(soakFile{Ended: &endRecord{Interrupted: true, Windows: 1, Remainder: rest}}))
	require.NotEqual(t, record.Pass, resumeAndEnd(t, k))
}

func TestOnlyTheTimeOfTestingCounts(t *testing.T) {
	e := record.Evidence{Timeline: record.Timeline{End: time.Minute}}
	require.Equal(t, 62*time.Second, testedTime(62*time.Second, e))
	require.Equal(t, 66*time.Second, testedTime(time.Hour, e), "it stood still during its check")
	e.Stalls = []record.Span{{From: 5 * time.Second, To: 55 * time.Second}}
	require.Equal(t, 10*time.Second, testedTime(time.Minute, e))

	k := soakDir(t)
	k.begun = time.Now().Add(-time.Hour)
	require.NoError(t, k.addWindow(Window{Number: 1, Took: time.Hour, Tested: time.Minute}, nil))
	require.Equal(t, 2*time.Minute, k.left())
}

func TestRecordsOfSchema1AreMigrated(t *testing.T) {
	holes := []string{"Too few operations succeeded.", "stop, injected at 3s, was not proven active: it hung."}
	line := soakFile{Schema: 1, Window: &windowRecord{Took: time.Minute}}
	r := &line.Window.Report
	r.Coverage.Holes = holes
	line.Ended = new(endRecord)
	line.Ended.Findings = []record.Reason{{Verdict: record.Inconclusive, Text: "Interrupted after 7s."}}
	for _, text := range append(holes, "Interrupted after 7s.") {
		r.Reasons = append(r.Reasons, record.Reason{Verdict: record.Inconclusive, Checker: checker.NameCoverage,
			Text: text})
	}
	text, err := json.Marshal(line)
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(text, migrate.SoakRecords().Into(&line)))
	require.Equal(t, time.Minute, line.Window.Tested)
	require.Equal(t, record.GapUnfinished, line.Ended.Findings[0].Gap)
	for i, gap := range []string{record.GapCoverage, "", record.GapUnfinished} {
		require.Equal(t, gap, r.Reasons[i].Gap)
		require.Equal(t, gap, line.Window.Gaps[r.Reasons[i].Text])
	}
}

// Catches a pass without the essential faults, because the only window that had them was interrupted.
func TestAnInterruptedOpeningIsRepeated(t *testing.T) {
	for _, early := range []bool{false, true} {
		k := soakDir(t, windowRecord{Early: early})
		k.Resume = k.report.Dir
		again, err := k.Soak.begin(t.Context())
		require.NoError(t, err)
		require.NoError(t, again.mark.Close())
		require.Equal(t, !early, again.hasOpened())
	}
}

// Catches a chart that draws an interrupted window and its repeat on top of each other.
func TestResumingRemovesTheInterruptedWindowFromTheChart(t *testing.T) {
	k := soakDir(t, windowRecord{}, windowRecord{Early: true})
	e := record.Evidence{Ops: []history.Op{{Return: 59 * time.Second, Outcome: history.OK}}}
	var want report.Course
	want.Add(e, 0)
	k.course.Add(e, 0)
	k.course.Add(e, time.Minute)
	require.NoError(t, k.course.Store(k.report.Dir))
	resumeAndEnd(t, k)
	stored, err := report.LoadCourse(k.report.Dir)
	require.NoError(t, err)
	require.Equal(t, want, stored)
}

func TestSkippedFaultsAreRestored(t *testing.T) {
	k := &soaking{report: newReport(t.TempDir())}
	begun := startRecord{Window: time.Minute}
	begun.Info.Scope.Skipped = []record.SkippedFault{{Fault: "delay", Reason: "needs netem"}}
	require.NoError(t, k.appendRecord(soakFile{Begun: &begun}))
	_, s, err := Recorded(k.report.Dir)
	require.NoError(t, err)
	require.Len(t, s.Skipped, 1)
	require.Equal(t, "delay", s.Skipped[0].Fault.Name)
	require.EqualError(t, s.Skipped[0].Reason, "needs netem")
}
