package rundir

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster/nodelog"
)

func put(t *testing.T, path, text string) {
	t.Helper()
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
	require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
}

// Catches a timestamp that is misparsed, taken from the text of a message, or read in a different time zone than the
// run's.
func TestTimesOfLogs(t *testing.T) {
	clock := time.Date(2026, 12, 21, 3, 15, 0, 0, time.UTC)
	for line, want := range map[string]time.Duration{
		`{"time":"2026-12-21T03:15:09.79Z","level":"INFO"}`:          9790 * time.Millisecond,
		`time=2026-12-21T05:15:09.790+02:00 level=INFO`:              9790 * time.Millisecond,
		`2026-12-21 03:15:09.790 UTC [12] LOG:  database is ready`:   9790 * time.Millisecond,
		`2026-12-21 03:15:09,790 [myid:1] - INFO  [main:QuorumPeer]`: 9790 * time.Millisecond,
		`2026/12/21 03:15:09.790000 server starts`:                   9790 * time.Millisecond,
		`1:M 21 Dec 2026 03:15:09.790 * Ready to accept connections`: 9790 * time.Millisecond,
		`I1221 03:15:09.790000    1 server.go:1] starts`:             9790 * time.Millisecond,
		`{"level":"info","ts":1797822909.79,"msg":"etcd starts"}`:    9790 * time.Millisecond,
		`{"level":"info","ts":"2026-12-21T03:15:09.790+0000","a":1}`: 9790 * time.Millisecond,
	} {
		at, ok := LogTime(line, clock)
		require.True(t, ok, line)
		require.Equal(t, want, at.Sub(clock).Round(time.Microsecond), line)
	}
	_, ok := LogTime("panic: runtime error", clock)
	require.False(t, ok)
}

func TestLogs(t *testing.T) {
	dir := t.TempDir()
	info := Info{Clock: time.Date(2026, 12, 21, 3, 15, 0, 0, time.UTC)}
	put(t, filepath.Join(dir, "nodes/n1/node.log"),
		"2026-12-21T03:15:01Z one\n2026-12-21T03:15:02Z panic\n\tat x.go:1\n2026-12-21T03:15:09Z late\n")
	put(t, filepath.Join(dir, "nodes/n2/node.log"), "2026-12-21T03:15:01.5Z "+strings.Repeat("x", 3*longestLine)+
		"\n2026-12-21T03:15:01.7Z \xff\n")
	put(t, filepath.Join(dir, "nodes/n3/node.log"), "no time at all\n")
	lines, untimed, err := Logs(dir, info, time.Second, 3*time.Second)
	require.NoError(t, err)
	require.Equal(t, []string{"n3"}, untimed)
	var nodes []string
	for _, l := range lines {
		nodes = append(nodes, l.Node)
		require.LessOrEqual(t, len(l.Text), longestLine)
	}
	require.Equal(t, []string{"n1", "n2", "n2", "n1", "n1"}, nodes)
	require.Equal(t, "\tat x.go:1", lines[4].Text)
}

// Catches a soak window without logs. Its nodes keep running between windows, and log to the soak's directory.
func TestLogsOfAWindowAreThoseOfTheSoak(t *testing.T) {
	soak := t.TempDir()
	put(t, filepath.Join(soak, FileWindows), "")
	put(t, filepath.Join(soak, "nodes/n1/node.log"), "2026-12-21T03:14:01Z earlier\n2026-12-21T03:15:01Z one\n")
	window := filepath.Join(soak, "windows", "20261221T031500Z")
	require.NoError(t, os.MkdirAll(filepath.Join(window, "nodes"), 0o755))
	lines, _, err := Logs(window, Info{Clock: time.Date(2026, 12, 21, 3, 15, 0, 0, time.UTC)}, 0, time.Minute)
	require.NoError(t, err)
	require.Equal(t, []Line{{At: time.Second, Node: "n1", Text: "2026-12-21T03:15:01Z one"}}, lines)
}

func TestLocalTimesAreReadInTheZoneOfTheRun(t *testing.T) {
	dir := t.TempDir()
	put(t, filepath.Join(dir, "nodes/n1/node.log"), "2026-12-21 09:00:02 local\n")
	put(t, filepath.Join(dir, "nodes/n2/node.log"), "2026-12-21 03:15:03 container\n")
	info := Info{Clock: time.Date(2026, 12, 21, 3, 15, 0, 0, time.UTC), UTCOffset: new(5*3600 + 45*60)}
	lines, _, err := Logs(dir, info, time.Second, 4*time.Second)
	require.NoError(t, err)
	require.Len(t, lines, 2)
}

// Catches a panic that inherits the timestamp of the previous process, and a source that is omitted or shown twice.
func TestLinesAreDatedByTheirArrival(t *testing.T) {
	dir := t.TempDir()
	info := Info{Clock: time.Date(2026, 12, 21, 3, 15, 0, 0, time.UTC)}
	write := func(source string, start int, at time.Duration, parts ...string) {
		w, err := nodelog.Open(filepath.Join(dir, "nodes/n1"), source, start)
		require.NoError(t, err)
		for _, part := range parts {
			require.NoError(t, w.Add(info.Clock.Add(at), []byte(part)))
		}
		require.NoError(t, w.Close())
	}
	write("node.log", 1, time.Second, "2026-12-21T03:15:09Z skewed\n")
	write("node.log", 2, 3*time.Second, "pan", "ic:\tgap")
	write("logs/file-server.log", 1, 2*time.Second, "\x1b[1;32mready\x1b[0m\n")
	lines, untimed, err := Logs(dir, info, 0, time.Minute)
	require.NoError(t, err)
	require.Empty(t, untimed)
	require.Equal(t, []Line{{time.Second, "n1", "2026-12-21T03:15:09Z skewed", 1, ""},
		{2 * time.Second, "n1", "ready", 1, "server.log"}, {3 * time.Second, "n1", "panic:\tgap", 2, ""}}, lines)
}
