package report

import (
	"encoding/json"
	"encoding/xml"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster"
	"coup/history"
	"coup/internal/judge"
	"coup/internal/results/rundir"
	"coup/nemesis"
	"coup/nemesis/primitive"
)

var started = time.Date(2026, 5, 4, 3, 2, 1, 0, time.UTC)

func info() rundir.Info {
	return rundir.Info{
		Name: "nightly", Seed: 42, Command: []string{"coup", "verify"}, Environment: "netns", Started: started,
		Plan: []record.Plan{{Fault: "kill-leader", Count: 1, KeepsQuorum: true}},
	}
}

func ms(n int) time.Duration { return time.Duration(n) * time.Millisecond }

// recordRun records a run in a new directory: a register under load, one fault, and a final read. It offsets the
// result of each read by stale.
func recordRun(t *testing.T, stale int64) (*rundir.Run, rundir.Info) {
	t.Helper()
	i := info()
	run, err := rundir.Create(filepath.Join(t.TempDir(), "runs"), i)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, run.Close()) })
	value := int64(0)
	op := func(at int, f history.F, in history.Value, revision uint64) {
		e := history.Event{Time: ms(at), Process: 1, Type: history.Invoke, F: f, Key: "k1", Value: in, Node: "n2"}
		require.NoError(t, run.History(&e))
		e.Time, e.Type, e.Revision, e.Term = ms(at+5), history.OK, revision, 1
		if f == history.Read {
			e.Value = history.Int(value)
			if stale > 0 {
				e.Value, e.Revision = history.Int(value-stale), 0
			}
		}
		require.NoError(t, run.History(&e))
	}
	for at := 1000; at < 20_000; at += 100 {
		op(at, history.Write, history.Int(value+1), uint64(at))
		op(at+10, history.CAS, history.Pair{value + 1, value + 2}, uint64(at+1))
		value += 2
		op(at+20, history.Read, nil, uint64(at+1))
	}
	op(21_000, history.Read, nil, 19_901)
	fault := nemesis.Event{ID: 1, Fault: "kill-leader", Phase: nemesis.Install, Start: ms(8000), End: ms(8100)}
	fault.Result, fault.Targets = nemesis.ResultInstalled, []string{"n1"}
	fault.Processes = map[string]cluster.ProcessState{"n1": {State: "dead"}}
	require.NoError(t, run.Fault(fault))
	fault.Phase, fault.Start, fault.End, fault.Result = nemesis.Heal, ms(12_000), ms(12_500), nemesis.ResultHealed
	fault.Processes = map[string]cluster.ProcessState{"n1": {State: "running", PID: 7}}
	require.NoError(t, run.Fault(fault))
	require.NoError(t,
		run.Observation(record.Observation{Asked: ms(900), Time: ms(901), Node: "n1", Role: "leader", Term: 1}))
	ended := started.Add(22 * time.Second)
	i.Ended = &ended
	i.Timeline = record.Timeline{Load: ms(1000), Quiet: ms(20_500), Final: ms(20_900), End: ms(22_000)}
	require.NoError(t, run.Update(i))
	require.NoError(t, run.Flush())
	return run, i
}

func verdictOf(t *testing.T, dir string) rundir.Verdict {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(dir, rundir.FileVerdict))
	require.NoError(t, err)
	var v rundir.Verdict
	require.NoError(t, json.Unmarshal(text, &v))
	return v
}

// Catches a part of a run that is lost between the recorder, the run directory and the checkers.
func TestARunIsRecordedAndChecked(t *testing.T) {
	run, i := recordRun(t, 0)
	report, err := Check(t.Context(), run.Dir())
	require.NoError(t, err)
	require.Equal(t, record.Pass, report.Verdict, "%v", report.Reasons)
	require.Equal(t, 571, report.Stats.Invoked)

	require.Equal(t, rundir.NewVerdict(report), verdictOf(t, run.Dir()))
	loaded, evidence, err := judge.Load(run.Dir())
	require.NoError(t, err)
	i.Schema, i.Lines = 1, map[string]int{rundir.FileHistory: 1142, rundir.FileFaults: 2, rundir.FileObservations: 1}
	i.RecordVersion = rundir.RecordVersion
	require.Equal(t, i, loaded)
	require.Equal(t, []record.Fault{{
		ID: 1, Name: "kill-leader", Class: "process", Targets: []string{"n1"}, Down: []string{"n1"}, Halted: []string{"n1"},
		Killed: []string{"n1"}, Effect: primitive.KillLeader.Declared(),
		Attempt: record.Installed, Healing: record.Healed,
		Begun: ms(8000), From: ms(8100), To: ms(12_000), Cleared: ms(12_500),
	}}, evidence.Faults)
	require.Equal(t, []record.Observation{{Asked: ms(900), Time: ms(901), Node: "n1", Role: "leader", Term: 1}},
		evidence.Observations)

	summary := text(t, run.Dir(), fileSummary)
	for _, want := range []string{
		"# coup: pass", "nightly on netns, seed 42", "linearizable: 571 operations", "**survived**: 1 leader kill,",
		"**checks passed**: linearizability", "`coup verify --seed 42`",
	} {
		require.Contains(t, summary, want)
	}
	require.NoDirExists(t, filepath.Join(run.Dir(), rundir.DirPages))

	again, err := Check(t.Context(), run.Dir())
	require.NoError(t, err)
	require.Equal(t, report, again)
	leftovers, err := filepath.Glob(filepath.Join(run.Dir(), ".new-*"))
	require.NoError(t, err)
	require.Empty(t, leftovers)
}

// Catches recorded evidence about a fault that is ignored.
func TestTheRecordedKindOfAFaultCounts(t *testing.T) {
	for change, want := range map[[2]string]record.Verdict{
		{`"result":"installed"`, `"result":"installed","breach":"n1 started with corrupted files"`}: record.Violation,
		{`"result":"healed"`, `"result":"healed","breach":"n1 lost a member"`}:                      record.Violation,
		{`"result":"healed"`, `"result":"not-healed","reason":"a rule is left"`}:                    record.Harness,
		{`"result":"installed"`, `"result":"indeterminate","reason":"n1 still runs"`}:               record.Inconclusive,
	} {
		run, _ := recordRun(t, 0)
		faults := text(t, run.Dir(), rundir.FileFaults)
		require.Contains(t, faults, change[0])
		require.NoError(t, os.WriteFile(filepath.Join(run.Dir(), rundir.FileFaults),
			[]byte(strings.Replace(faults, change[0], change[1], 1)), 0o600))
		report, err := Check(t.Context(), run.Dir())
		require.NoError(t, err)
		require.Equal(t, want, report.Verdict, "%s: %v", change[1], report.Reasons)
	}
	back := nemesis.Event{Clocks: map[string]cluster.ClockFaults{"n1": {Jump: -3 * time.Second,
		Strobe: time.Second}}}
	require.Empty(t, judge.Installed(back).Lost, "a node that kept its power")
	back.Processes = map[string]cluster.ProcessState{"n1": {State: "dead", Lost: &cluster.LostData{Names: 1}},
		"n2": {State: "dead", Lost: &cluster.LostData{Names: 2, Pages: 1}}}
	require.Equal(t, "1 overwritten page and 3 directory changes", judge.Installed(back).Lost)
	require.Equal(t, []record.Clock{{Node: "n1", Rate: 1, Jump: 4 * time.Second}}, judge.Installed(back).Clocks,
		"back is as far off as forth")
}

// Catches a fault that the nemesis reports as active although the clients' responses prove otherwise.
func TestAResponseOfADeadNodeDisprovesTheFault(t *testing.T) {
	// kill-starting lets the node run from time to time.
	for fault, want := range map[string]record.Verdict{"kill-leader": record.Harness, "kill-starting": record.Pass} {
		run, i := recordRun(t, 0)
		i.Plan[0].Fault = fault
		faults := strings.ReplaceAll(text(t, run.Dir(), rundir.FileFaults), "kill-leader", fault)
		require.NoError(t, os.WriteFile(filepath.Join(run.Dir(), rundir.FileFaults), []byte(faults), 0o600))
		events := text(t, run.Dir(), rundir.FileHistory)
		require.NoError(t, os.WriteFile(filepath.Join(run.Dir(), rundir.FileHistory),
			[]byte(strings.ReplaceAll(events, `"n2"`, `"n1"`)), 0o600))
		report, err := sealAndCheck(t, run, i)
		require.NoError(t, err)
		require.Equal(t, want, report.Verdict, "%v", report.Reasons)
	}
}

func text(t *testing.T, dir, name string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(dir, name))
	require.NoError(t, err)
	return string(data)
}

type suite struct {
	Tests    int `xml:"tests,attr"`
	Failures int `xml:"failures,attr"`
	Errors   int `xml:"errors,attr"`
	Cases    []struct {
		Name    string `xml:"name,attr"`
		Class   string `xml:"classname,attr"`
		Failure *struct {
			Type string `xml:"type,attr"`
			Text string `xml:",chardata"`
		} `xml:"failure"`
		Error *struct {
			Type string `xml:"type,attr"`
		} `xml:"error"`
	} `xml:"testcase"`
}

func junitOf(t *testing.T, dir string) suite {
	t.Helper()
	var s suite
	require.NoError(t, xml.Unmarshal([]byte(text(t, dir, fileJUnit)), &s))
	require.Len(t, s.Cases, s.Tests)
	return s
}

// Catches a violation that does not reach the reports.
func TestAViolationIsReported(t *testing.T) {
	run, _ := recordRun(t, 2)
	report, err := Check(t.Context(), run.Dir())
	require.NoError(t, err)
	require.Equal(t, record.Violation, report.Verdict)
	require.FileExists(t, filepath.Join(run.Dir(), rundir.DirPages, "k1.html"))
	summary := text(t, run.Dir(), fileSummary)
	require.Contains(t, summary, "# coup: violation")
	require.Contains(t, summary, "(linearizability/k1.html)")
	require.Contains(t, summary, "k1 is not linearizable.")

	junit := junitOf(t, run.Dir())
	require.Equal(t, 1, junit.Failures)
	require.Zero(t, junit.Errors)
	failed := junit.Cases[0]
	require.Equal(t, "linearizability", failed.Name)
	require.Equal(t, "coup.nightly.netns.checker", failed.Class)
	require.Equal(t, "violation", failed.Failure.Type)
	require.Contains(t, failed.Failure.Text, "Process 1 read 0 from n2 at 1.025 s, although no client ever wrote 0 to k1.")
	fault := junit.Cases[len(junit.Cases)-1]
	require.Equal(t, "kill-leader", fault.Name)
	require.Nil(t, fault.Failure)
}

// cut removes bytes from the end of a file.
func cut(t *testing.T, dir, name string, bytes int64) {
	t.Helper()
	path := filepath.Join(dir, name)
	stat, err := os.Stat(path)
	require.NoError(t, err)
	require.NoError(t, os.Truncate(path, stat.Size()-bytes))
}

// Catches a check that cannot read the files of a killed run, or that treats the run as complete.
func TestAKilledRunIsChecked(t *testing.T) {
	for stale, want := range []record.Verdict{record.Inconclusive, record.Violation, record.Violation} {
		run, _ := recordRun(t, int64(stale))
		require.NoError(t, run.Update(info())) // the run never recorded its progress
		require.NoError(t, run.Close())
		for _, name := range []string{rundir.FileHistory, rundir.FileFaults, rundir.FileObservations} {
			cut(t, run.Dir(), name, 10)
		}
		report, err := Check(t.Context(), run.Dir())
		require.NoError(t, err)
		require.Equal(t, want, report.Verdict, "%v", report.Reasons)
		require.Equal(t, want, verdictOf(t, run.Dir()).Verdict)
		var reasons []string
		for _, r := range report.Reasons {
			require.Contains(t, []record.Verdict{record.Violation, record.Inconclusive}, r.Verdict, r.Text)
			reasons = append(reasons, r.Text)
		}
		require.Contains(t, reasons,
			"The run was cut short during the workload; its history was checked up to 21.000 s.")
		require.Contains(t, reasons, "The last line of history.jsonl is incomplete.")
		require.Contains(t, reasons, "The last line of faults.jsonl is incomplete.")
		require.Contains(t, reasons, "The last line of nodes/status.jsonl is incomplete.")
		junit := junitOf(t, run.Dir())
		require.NotZero(t, junit.Errors+junit.Failures)
	}
}

// Catches a run that was killed after its last read, and passes because its own findings, such as a node's crash, were
// never saved.
func TestARunWithoutItsFindingsDoesNotPass(t *testing.T) {
	run, i := recordRun(t, 0)
	i.Ended = nil
	require.NoError(t, run.Update(i))
	require.NoError(t, run.Close())
	report, err := Check(t.Context(), run.Dir())
	require.NoError(t, err)
	require.Equal(t, record.Inconclusive, report.Verdict)
	require.Contains(t, report.Reasons[0].Text, "The run was cut short")
}

// Catches corruption that goes unnoticed. Whichever file is corrupt, the run must not pass, and the reason must name
// the place.
func TestDamageIsAFailureOfTheSuite(t *testing.T) {
	spoil := func(name, old, new string) func(*testing.T, string) {
		return func(t *testing.T, dir string) {
			before := text(t, dir, name)
			after := strings.Replace(before, old, new, 1)
			require.NotEqual(t, before, after)
			require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(after), 0o600))
		}
	}
	for name, c := range map[string]struct {
		damage func(*testing.T, string)
		want   string
	}{
		"a line of the history": {spoil(rundir.FileHistory, `"type":"ok"`, `"type":"okay"`),
			"history.jsonl, line 2: unknown type \"okay\""},
		"the order of the history": {spoil(rundir.FileHistory, `"index":3`, `"index":4`),
			"history.jsonl, line 4: the index is 4, but should be 3"},
		"the times of the history": {func(t *testing.T, dir string) {
			untimed := regexp.MustCompile(`"time":\d+,`).ReplaceAllString(text(t, dir, rundir.FileHistory), "")
			require.NoError(t, os.WriteFile(filepath.Join(dir, rundir.FileHistory), []byte(untimed), 0o600))
		}, "the events in history.jsonl do not"},
		"a line of the faults": {spoil(rundir.FileFaults, `"phase":"install"`, `"face":"install"`),
			"faults.jsonl, line 1: json: unknown field \"face\""},
		"the sense of the faults": {spoil(rundir.FileFaults, `"id":1`, `"id":2`),
			"the heal event of fault 1 (kill-leader) matches no earlier event"},
		"an observation": {spoil(rundir.FileObservations, `{`, `[`), "status.jsonl, line 1"},
		"a file is missing": {func(t *testing.T, dir string) {
			require.NoError(t, os.Remove(filepath.Join(dir, rundir.FileHistory)))
		}, "history.jsonl: no such file"},
	} {
		t.Run(name, func(t *testing.T) {
			run, _ := recordRun(t, 0)
			c.damage(t, run.Dir())
			report, err := Check(t.Context(), run.Dir())
			require.NoError(t, err)
			require.Equal(t, record.Harness, report.Verdict)
			require.Contains(t, report.Reasons[0].Text, c.want)
		})
	}
}

func TestCheckRefusesWhatIsNoRun(t *testing.T) {
	_, err := Check(t.Context(), t.TempDir())
	require.ErrorContains(t, err, "is not a run directory")
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, rundir.FileInfo), []byte(`{"schema": 2}`), 0o600))
	_, err = Check(t.Context(), dir)
	require.ErrorContains(t, err, "schema 2; this program reads schema 1")
}

// Catches runs that overwrite each other, and a link that does not point to the latest run.
func TestCreateMakesDirectoriesAndTheLink(t *testing.T) {
	root := filepath.Join(t.TempDir(), "results", "runs")
	var dirs []string
	for range 3 {
		run, err := rundir.Create(root, info())
		require.NoError(t, err)
		require.NoError(t, run.Close())
		require.NoError(t, run.Close())
		dirs = append(dirs, run.Dir())
		latest, err := filepath.EvalSymlinks(filepath.Join(root, "latest"))
		require.NoError(t, err)
		dir, err := filepath.EvalSymlinks(run.Dir())
		require.NoError(t, err)
		require.Equal(t, dir, latest)
	}
	require.Equal(t, []string{
		filepath.Join(root, "nightly", "20260504T030201Z"),
		filepath.Join(root, "nightly", "20260504T030201Z-2"),
		filepath.Join(root, "nightly", "20260504T030201Z-3"),
	}, dirs)
}

// Catches a run that starts although its results cannot be saved, and an unhelpful error.
func TestCreateSaysWhatToDoWhereItCannotWrite(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(file, nil, 0o600))
	_, err := rundir.Create(file, info())
	require.ErrorContains(t, err, "choose another directory with --results")
	require.NotContains(t, err.Error(), "\n")
}

// Catches a killed runner losing more than its last unflushed events.
func TestRecordsAreInTheFilesAtOnce(t *testing.T) {
	run, err := rundir.Create(filepath.Join(t.TempDir(), "runs"), info())
	require.NoError(t, err)
	defer run.Close()
	require.NoError(t, run.Fault(nemesis.Event{ID: 1, Fault: "pause", Phase: nemesis.Install}))
	require.NoError(t, run.Observation(record.Observation{Node: "n1", Error: "refused"}))
	require.Contains(t, text(t, run.Dir(), rundir.FileFaults), `"fault":"pause"`)
	require.Contains(t, text(t, run.Dir(), rundir.FileObservations), `"error":"refused"`)
	e := history.Event{Time: time.Second, Type: history.Invoke, F: history.Read, Key: "k1", Node: "n1"}
	require.NoError(t, run.History(&e))
	require.Contains(t, text(t, run.Dir(), rundir.FileHistory), `"key":"k1"`)
}

func TestTableCellsHoldAnyText(t *testing.T) {
	require.Equal(t, `a \| b c`, cell("a | b\nc"))
}

// Catches measurements of a recipe that are missing from the verdict or the summary, or that change the verdict.
func TestARecipeIsMeasured(t *testing.T) {
	run, i := recordRun(t, 0)
	i.Recipe = &rundir.Recipe{Name: "growth", ElectionTimeout: 500 * time.Millisecond}
	require.NoError(t, run.Update(i))
	report, err := Check(t.Context(), run.Dir())
	require.NoError(t, err)
	require.Equal(t, record.Pass, report.Verdict)
	require.Equal(t, "growth", report.Recipe.Name)
	require.Equal(t, 600*time.Millisecond, report.Recipe.Steps[0].Took, "100 ms to install it, 500 ms to heal it")
	require.Equal(t, report.Recipe, verdictOf(t, run.Dir()).Recipe)
	summary := text(t, run.Dir(), fileSummary)
	require.Contains(t, summary, "## Steps of the recipe growth")
	require.Contains(t, summary, "| kill-leader | 0.60s |")
	require.Contains(t, summary, " caused an outage longer than two election timeouts, 1s.")
}

// Catches action logs that are never checked, a first sequence number after a restart that is mistaken for a gap, and
// an incomplete last line that is mistaken for corruption.
func TestActionLogsAreChecked(t *testing.T) {
	run, i := recordRun(t, 0)
	i.Timeline = record.Timeline{Load: ms(1000), Quiet: ms(20_500), Final: ms(20_900), End: ms(22_000)}
	require.NoError(t, run.Update(i))
	require.NoError(t, run.Flush())
	_, evidence, err := judge.Load(run.Dir())
	require.NoError(t, err)
	require.Nil(t, evidence.Actions, "no node kept a log")

	file := filepath.Join(run.Dir(), "nodes", "n1", "actions.ndjson")
	require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o755))
	lines := `{"number":1,"time":1,"kind":"start","node":"n1","term":2,"vote":"n2","configuration":{"voters":["n1","n2","n3"]}}
{"number":2,"time":2,"kind":"term","node":"n1","term":3}
{"number":3,"time":3,"kind":"send","node":"n1","message":{"type":"vote-reply","from":"n1","to":"n2","term":3,"reject":true}}
{"number":1,"time":1,"kind":"start","node":"n1","term":2,"vote":"n2","configuration":{"voters":["n1","n2","n3"]}}
{"number":2,"time":2,"kind":"te`
	require.NoError(t, os.WriteFile(file, []byte(lines), 0o600))
	report, err := Check(t.Context(), run.Dir())
	require.NoError(t, err)
	require.Equal(t, record.Violation, report.Verdict)
	require.Equal(t, checker.NameActions, report.Reasons[0].Checker)
	require.Contains(t, report.Reasons[0].Text, "I6: n1 had sent messages in term 3")

	require.NoError(t,
		os.WriteFile(file, []byte(strings.Replace(lines, `"number":2,"time":2,"kind":"term"`,
			`"number":7,"time":2,"kind":"term"`, 1)), 0o600))
	_, evidence, err = judge.Load(run.Dir())
	require.NoError(t, err)
	require.Empty(t, evidence.Actions.Broken, "what it did in the hole may explain it")
	report, err = Check(t.Context(), run.Dir())
	require.NoError(t, err)
	require.NotEqual(t, record.Pass, report.Verdict)
	require.True(t, slices.ContainsFunc(report.Reasons, func(r record.Reason) bool {
		return r.Checker == checker.NameActions && r.Verdict == record.Inconclusive &&
			strings.Contains(r.Text, "2 actions were not checked")
	}), "what was not judged is no part of a pass: %v", report.Reasons)

	require.NoError(t, os.Remove(file))
	require.NoError(t, os.Mkdir(file, 0o755))
	_, evidence, err = judge.Load(run.Dir())
	require.NoError(t, err)
	require.Contains(t, evidence.Problems[0], "is a directory", "it cannot be read to its end")
	require.NoError(t, os.Remove(file))

	require.NoError(t, os.WriteFile(file, []byte("{}\n"), 0o600))
	_, evidence, err = judge.Load(run.Dir())
	require.NoError(t, err)
	require.Contains(t, evidence.Problems[0], "line 1")

	require.NoError(t, os.WriteFile(file, []byte(lines), 0o600))
	back := nemesis.Event{ID: 2, Fault: "old-copy", Phase: nemesis.Install, Start: ms(13_000), End: ms(13_100)}
	back.Result, back.Targets, back.Damage = nemesis.ResultInstalled, []string{"n1"},
		&nemesis.Damage{What: "files set back"}
	require.NoError(t, run.Fault(back))
	_, evidence, err = judge.Load(run.Dir())
	require.NoError(t, err)
	require.Empty(t, evidence.Actions.Broken, "its disk was set back to an older copy")
}

// Catches a run directory that gets a different verdict after a Windows editor saved its files.
func TestARunDirectoryAsWindowsSavesIt(t *testing.T) {
	run, _ := recordRun(t, 0)
	before, err := Check(t.Context(), run.Dir())
	require.NoError(t, err)
	for _, name := range []string{rundir.FileInfo, rundir.FileHistory, rundir.FileFaults, rundir.FileObservations,
		rundir.FileVerdict} {
		saved := "\ufeff" + strings.ReplaceAll(text(t, run.Dir(), name), "\n", "\r\n")
		require.NoError(t, os.WriteFile(filepath.Join(run.Dir(), name), []byte(saved), 0o600))
	}
	verdict, err := rundir.LoadVerdict(run.Dir())
	require.NoError(t, err)
	require.Equal(t, before.Verdict, verdict.Verdict)
	after, err := Check(t.Context(), run.Dir())
	require.NoError(t, err)
	require.Equal(t, before, after)
}
