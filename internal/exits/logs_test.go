package exits

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/cluster"
	"coup/nemesis"
)

// Catches a run that does not report what it could not check, or that fails because of it.
func TestAnUnreadableLogGetsANote(t *testing.T) {
	dir := t.TempDir()
	for node, log := range map[string]string{"n1": cluster.UnreadableLog + "no driver\n", "n2": "serving\n"} {
		require.NoError(t, os.MkdirAll(filepath.Join(dir, "nodes", node), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, "nodes", node, "it.log"), []byte(log), 0o644))
	}
	found := common.LogFindings(dir, nil, Lives{})
	require.Len(t, found, 1)
	report := checker.Conclude(checker.Evidence{Findings: found}, checker.Findings{}, checker.Options{})
	for _, reason := range report.Reasons {
		require.NotEqual(t, checker.NameProcesses, reason.Checker)
	}
	last := report.Checkers[len(report.Checkers)-1]
	require.Equal(t, checker.Result{Name: checker.NameProcesses, Verdict: checker.Pass, Summary: found[0].Text}, last)
	require.Contains(t, last.Summary, "The log of n1 cannot be read")
}

// Catches a run that passes although a node reported that its own state is corrupt and kept running.
func TestACorruptNodeThatKeepsRunningIsAViolation(t *testing.T) {
	dir := t.TempDir()
	for node, log := range map[string]string{"n1": "WARNING: DATA RACE\nRead at 0x1\n", "n2": "serving\n"} {
		require.NoError(t, os.MkdirAll(filepath.Join(dir, "nodes", node), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, "nodes", node, "it.log"), []byte(log), 0o644))
	}
	found := common.LogFindings(dir, nil, Lives{})
	require.Len(t, found, 1)
	require.Equal(t, checker.Violation, found[0].Verdict)
	require.Equal(t, "n1 detected that its state was corrupt and kept running: WARNING: DATA RACE", found[0].Text)
	require.Contains(t, found[0].Details, "Read at 0x1")

	found = common.LogFindings(dir, nil, Lives{damaged: map[string]string{"n1": "fail-fsync", "n2": "fail-write"}})
	require.Len(t, found, 1)
	require.Equal(t, checker.Pass, found[0].Verdict)
	require.Equal(t, "The log of n1 reports a failure that was not counted, because fail-fsync may explain it: "+
		"WARNING: DATA RACE", found[0].Text)
}

// Catches a setup error that counts as a crash because the run ended before the node's exit was noticed.
func TestAPanicInTheLogIsAViolationOnlyIfTheNodeServed(t *testing.T) {
	dir := t.TempDir()
	for node, panicked := range map[string]string{"n1": "no configuration", "n2": "no configuration",
		"n3": "runtime error: index out of range"} {
		require.NoError(t, os.MkdirAll(filepath.Join(dir, "nodes", node), 0o755))
		log := "panic: " + panicked + "\n\ngoroutine 1 [running]:\nmain.main()\n"
		require.NoError(t, os.WriteFile(filepath.Join(dir, "nodes", node, "it.log"), []byte(log), 0o644))
	}
	l := newLives()
	l.Responded("n2", time.Second)
	var verdicts []checker.Verdict
	for _, reason := range common.LogFindings(dir, nil, l) {
		verdicts = append(verdicts, reason.Verdict)
	}
	require.Equal(t, []checker.Verdict{checker.Harness, checker.Violation, checker.Violation}, verdicts)
}

// Catches a crash that is excused by a disk fault that came after it, and one that counts although it came after.
func TestADiskFaultExcusesOnlyLaterCrashes(t *testing.T) {
	const serving, crash = "serving\n", "panic: runtime error: index out of range\n"
	dir, l := t.TempDir(), newLives()
	write := func(node, log string) {
		require.NoError(t, os.MkdirAll(filepath.Join(dir, "nodes", node), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, "nodes", node, "it.log"), []byte(log), 0o644))
	}
	write("n1", serving+crash)
	write("n2", serving)
	l.MarkLogs(dir)
	l.damaged["n1"], l.damaged["n2"] = "fail-fsync", "fail-fsync"
	write("n2", serving+crash)
	l.MarkLogs(dir) // before the next fault
	found := common.LogFindings(dir, nil, l)
	require.Len(t, found, 2)
	require.Equal(t, checker.Violation, found[0].Verdict, found[0].Text)
	require.Equal(t, checker.Pass, found[1].Verdict, found[1].Text)

	l.MarkReported(dir)
	require.Empty(t, common.LogFindings(dir, nil, l), "a failed first start reports its own crash")
}

// Catches a disk fault that excuses everything that its target logs for the rest of the run.
func TestADiskFaultExcusesNothingAfterTheRecovery(t *testing.T) {
	const crash = "panic: runtime error: index out of range\n"
	for _, fault := range []string{"fail-fsync", "fail-write", "full-disk"} {
		dir, l, text := t.TempDir(), newLives(), ""
		require.NoError(t, os.MkdirAll(filepath.Join(dir, "nodes", "n1"), 0o755))
		log := func(line string) checker.Verdict {
			text += line
			require.NoError(t, os.WriteFile(filepath.Join(dir, "nodes", "n1", "it.log"), []byte(text), 0o644))
			verdict := checker.Pass
			for _, reason := range common.LogFindings(dir, nil, l) {
				verdict = reason.Verdict
			}
			return verdict
		}
		inject := func(name, state string, at time.Duration) {
			l.MarkLogs(dir)
			f, _ := nemesis.Find(name)
			l.RecordFault(nemesis.Event{Fault: name, Phase: nemesis.Install, Start: at, End: at,
				Outcome: nemesis.Outcome{Result: nemesis.ResultInstalled, Targets: []string{"n1"},
					Processes: map[string]cluster.ProcessState{"n1": {State: state}}}}, f.Class)
		}
		log("serving\n")
		inject(fault, "running", 1*time.Second)
		l.Responded("n1", 2*time.Second)
		inject("split", "running", 3*time.Second)
		require.Equal(t, checker.Pass, log(crash), "%s, before a restart", fault)
		inject("kill-node", "dead", 4*time.Second)
		require.Equal(t, checker.Pass, log(crash), "%s, during the restart", fault)
		l.Responded("n1", 5*time.Second)
		inject("split", "running", 6*time.Second)
		require.Equal(t, checker.Pass, log("serving\n"), fault)
		require.Equal(t, checker.Violation, log(crash), fault)
		inject(fault, "running", 7*time.Second)
		require.Equal(t, checker.Violation, log("serving\n"), "%s, which came again later", fault)
	}
}

// Catches a node that is blamed for the crash of another container in its pod.
func TestTheCrashOfASidecarIsNotTheNodes(t *testing.T) {
	dir := t.TempDir()
	for node, name := range map[string]string{"n1": "exporter" + cluster.SidecarLogSuffix, "n2": "db.log"} {
		require.NoError(t, os.MkdirAll(filepath.Join(dir, "nodes", node), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, "nodes", node, name), []byte("panic: nil map\n"), 0o644))
	}
	found := common.LogFindings(dir, nil, Lives{})
	require.Len(t, found, 1)
	require.Contains(t, found[0].Text, "n2 crashed")
}
