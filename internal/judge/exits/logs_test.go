package exits

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/cluster"
	"coup/cluster/disk"
	"coup/cluster/nodelog"
)

// appendLog appends to a source of n1 as an environment does, and returns the path of the stream.
func appendLog(t *testing.T, l *Logs, source, text string) string {
	name := path.Join("nodes", "n1", source)
	node, _ := nodelog.Owner(name)
	dir := filepath.Join(l.dir, "nodes", node)
	opened, err := nodelog.Open(dir, nodelog.Source(name), 1)
	require.NoError(t, err)
	t.Cleanup(func() { _ = opened.Close() })
	_, err = opened.Write([]byte(text))
	require.NoError(t, err)
	return filepath.Join(dir, nodelog.StreamFile)
}

func matchesIn(t *testing.T, l *Logs, text string) []record.Incident {
	appendLog(t, l, "node.log", text)
	found, err := l.Rest(seconds(9))
	require.NoError(t, err)
	return found
}

// Catches a server whose crashes are hidden because a script restarts it and the node never exits, and a false alarm
// for errors that a running server handled and logged.
func TestCrashOfANodeThatRestartsItself(t *testing.T) {
	for _, c := range []struct{ log, want string }{
		{goPanic, "logged-crash"},
		{"panic: listen: address already in use\n\nserving\n" + goPanic, "logged-crash inconclusive"},
		{"thread 'main' (12) panicked at src/main.rs:5:9:\ngap", "logged-crash"},
		{"Segmentation fault (core dumped)", "logged-crash"},
		{"./start.sh: line 3:    19 Aborted                 ./server", "logged-crash"},
		{strings.Repeat("x", nodelog.SplitLine+1) + "\n" + corrupt, "corrupt-state"},
		{strings.Repeat("x", keptBytes) + corrupt + strings.Repeat("x", keptBytes), "corrupt-state"},
		{strings.Repeat("x", 3*nodelog.MaxLine-5) + corrupt + "\n", "corrupt-state"},
		{"\x1b[33mWARNING\x1b[0m: DATA RACE", "corrupt-state"},
		{strings.Repeat("x", keptBytes) + "WARNING\x1b[0m: DATA RACE" + strings.Repeat("x", keptBytes), "corrupt-state"},
		{"worker: log.c:12: compact: Assertion `n > 0' failed.", "logged-crash"},
		{"terminate called after throwing an instance of 'std::out_of_range'", "logged-crash"},
		{"SIGABRT: abort\nPC=0x7f m=0", "logged-crash"},
		{"panic: open 7.log: too many open files", "inconclusive"},
		{"SIGABRT: handler installed", ""},
		{"Aborted connection 7", ""},
		{"http: panic serving 10.77.0.1:7: gap\ngoroutine 7 [running]:", ""},
		{traceback + "ConnectionResetError", ""},
	} {
		s := serving()
		s.Incidents = append(s.Incidents, matchesIn(t, OpenLogs(t.TempDir(), common.Patterns), "serving\n"+c.log)...)
		require.Equal(t, c.want, s.outcome(), brief(c.log))
	}
}

// Catches a node that is accused of a line that coup wrote.
func TestBrokenDoesNotMatchTheStatusOfTheKernelLog(t *testing.T) {
	l := OpenLogs(t.TempDir(), Patterns{Broken: []string{"kernel:"}})
	appendLog(t, l, filepath.Join(nodelog.Dir, nodelog.KernelFile),
		nodelog.Watched+"\n"+nodelog.Failed+"\n"+nodelog.Incomplete+"\n")
	require.Empty(t, matchesIn(t, l, "serving\n"))
	require.Len(t, matchesIn(t, l, "kernel: bad page\n"), 1)
}

// Catches a line that is missed or counted twice when a log grows, is shortened or replaced, or a soak is resumed.
func TestEachLineIsFoundOnce(t *testing.T) {
	l := OpenLogs(t.TempDir(), common.Patterns)
	var noise strings.Builder
	for i := range 2000 {
		fmt.Fprintln(&noise, "served", i)
	}
	require.Empty(t, matchesIn(t, l, noise.String()+corrupt[:5]))
	require.Len(t, matchesIn(t, l, corrupt[5:]+"\n"), 1)
	require.Empty(t, matchesIn(t, l, "serving\n"))

	path := appendLog(t, l, "node.log", goPanic+"\n")
	require.NoError(t, disk.Shorten(path, 8<<10))
	require.Len(t, matchesIn(t, l, ""), 1)

	require.NoError(t, l.Save())
	l = OpenLogs(l.dir, common.Patterns)
	require.Len(t, matchesIn(t, l, nilPanic+"\n"), 1)

	require.NoError(t, os.Remove(path))
	flood := matchesIn(t, l, strings.Repeat(corrupt+"\n", 1000))
	require.Len(t, flood, 1)
	require.Equal(t, 999, flood[0].Repeats)
}

// Catches a signature that depends on how much of a stack trace had been written when the log was searched.
func TestAMatchIsDatedAndWaitsForItsTrace(t *testing.T) {
	l := OpenLogs(t.TempDir(), common.Patterns)
	require.NoError(t, l.Search(record.Span{From: seconds(1), To: seconds(1)}, nil))
	appendLog(t, l, "node.log", goPanic[:8])
	require.NoError(t, l.Search(record.Span{From: seconds(2), To: seconds(2)}, nil))
	require.Empty(t, l.Take(seconds(2)))
	appendLog(t, l, "node.log", goPanic[8:])
	require.Equal(t, []record.Incident{{Kind: record.IncidentLogged, Node: "n1", Since: seconds(1), At: seconds(2),
		Log: strings.Split(goPanic, "\n")}}, l.Take(seconds(3)))
}

// Catches a pass although a `broken` message may be lost, and a doubt although none is declared.
func TestALostLogPreventsAPassOnlyWithBroken(t *testing.T) {
	l := OpenLogs(t.TempDir(), common.Patterns)
	for range 2 { // each window of a soak has its own losses
		nodelog.Lost(filepath.Join(l.dir, "nodes", "n1"), "no driver")
		found := matchesIn(t, l, "")
		for want, broken := range map[record.Verdict][]string{record.Pass: nil, record.Inconclusive: {"gap"}} {
			reasons := Rules{Patterns: Patterns{Broken: broken}}.Judge(record.Evidence{Incidents: found}).Reasons
			require.Len(t, reasons, 1)
			require.Equal(t, want, reasons[0].Verdict)
			require.Contains(t, reasons[0].Text, "no driver")
		}
	}
}

func TestALogFileExplainsAnExitUnlessTheOutputDoes(t *testing.T) {
	const fatal, data = "FATAL: no manifest", `["k1", 7]`
	for _, c := range []struct{ output, file, want string }{
		{"", fatal, fatal}, {"starting", fatal, "starting\n" + fatal}, {"panic: gap", fatal, "panic: gap"}, {"", data, ""},
	} {
		d := cluster.Death{Exit: "exit status 1", Log: []string{c.output}, LogFiles: [][]string{{data}, {c.file}}}
		require.Equal(t, c.want, strings.Join(exitLog(d, common.Patterns), "\n"))
	}
}

// Catches a node that is blamed for the crash of another container in its pod.
func TestTheCrashOfASidecarIsNotTheNodes(t *testing.T) {
	l := OpenLogs(t.TempDir(), common.Patterns)
	appendLog(t, l, "exporter"+cluster.SidecarLogSuffix, goPanic)
	require.Empty(t, matchesIn(t, l, "serving\n"))
}

// Catches a panic that is taken for the end of the line at which the previous process was killed.
func TestAStartDoesNotContinueTheLineOfAnother(t *testing.T) {
	l := OpenLogs(t.TempDir(), common.Patterns)
	require.NoError(t, nodelog.Append(filepath.Join(l.dir, "nodes", "n1"), "node.log", 1, "compacting"))
	found := matchesIn(t, l, goPanic)
	require.Len(t, found, 1)
	require.Equal(t, goPanic, strings.Join(found[0].Log, "\n"))
}

func TestOtherSourcesInterruptNeitherALineNorAReport(t *testing.T) {
	l := OpenLogs(t.TempDir(), common.Patterns)
	require.Empty(t, matchesIn(t, l, goPanic[:3]))
	appendLog(t, l, "logs/file-server.log", "serving\n")
	require.NoError(t, l.Save())
	found := matchesIn(t, OpenLogs(l.dir, common.Patterns), goPanic[3:])
	require.Len(t, found, 1)
	require.Equal(t, goPanic, strings.Join(found[0].Log, "\n"))
}

// Catches a pass for a stored run of an earlier release, or for an environment that only copies a log.
func TestALogThatIsInNoStreamIsSearched(t *testing.T) {
	l := OpenLogs(t.TempDir(), common.Patterns)
	plain := filepath.Join(filepath.Dir(appendLog(t, l, "node.log", "serving\n")), "service.log")
	for i, text := range []string{corrupt[:5], corrupt + "\n", corrupt + "\nserving\n"} {
		require.NoError(t, os.WriteFile(plain, []byte(text), 0o644))
		require.Len(t, matchesIn(t, l, ""), i%2)
	}
}

func TestTheRuntimeErrorsOfOneSearchAreOneIncident(t *testing.T) {
	const trace = "Exception while serving a request\nTraceback (most recent call last):\n  File \"s.py\", line 3, in handle\n" +
		"    except IndexError: pass\n"
	const message = "AttributeError: 'NoneType' object has no attribute 'lookup'"
	found := matchesIn(t, OpenLogs(t.TempDir(), Patterns{}),
		trace+"BrokenPipeError: [Errno 32] Broken pipe\n"+strings.Repeat(trace+message+"\n", 3))
	require.Len(t, found, 1)
	require.Equal(t, record.IncidentRuntimeError, found[0].Kind)
	require.Equal(t, []string{message}, found[0].Log)
	require.Equal(t, 2, found[0].Repeats)
}
