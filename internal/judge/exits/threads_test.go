package exits

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/doubt"
	"coup/checker/record"
	"coup/history"
)

const (
	pythonFrames = "Traceback (most recent call last):\n  File \"s.py\", line 3, in run\n    work()\n"
	pythonDeath  = "Exception in thread compaction:\n" + pythonFrames
	javaEOF      = "Exception in thread \"Thread-1\" java.io.EOFException\n"
)

func deadThreadsIn(t *testing.T, log string) []record.Incident {
	return slices.DeleteFunc(matchesIn(t, OpenLogs(t.TempDir(), Patterns{}), log), func(i record.Incident) bool {
		return i.Kind != record.IncidentDeadThread
	})
}

func TestAThreadThatDiesIsADoubt(t *testing.T) {
	const reset = pythonDeath + "ConnectionResetError: [Errno 104] Connection reset by peer\n"
	for log, want := range map[string]string{
		pythonDeath + "AssertionError: index 7 is behind\nserving\n":               "AssertionError: index 7 is behind",
		strings.Repeat(reset, 2*maxSignatures) + pythonDeath + "Gap: in the log\n": "Gap: in the log",
		reset + "\nDuring handling of the above exception, another exception occurred:\n\n" + pythonFrames +
			"KeyError: 'connection'\n": "KeyError: 'connection'",
		"Exception in thread \"apply-1\" java.lang.IllegalStateException: gap\n":                   "gap",
		"thread 'tokio-runtime-worker' (9) panicked at src/log.rs:5:9:\nassertion failed: a < b\n": "assertion failed",
		reset: "",

		pythonDeath + "json.decoder.JSONDecodeError: Extra data\nclient connected\n":                     "JSONDecodeError",
		pythonDeath + "TimeoutError: no lock before the shutdown\n":                                      "TimeoutError",
		pythonDeath + "  File \"/src/http-store/s.py\", line 9, in work\nEOFError: Ran out of input\n":   "EOFError",
		pythonDeath + "    json.loads(conn.recv(99))\njson.decoder.JSONDecodeError: Expecting value\n":   "",
		javaEOF + "\tat Peer.load(Peer.java:9)\n\tat java.io.RandomAccessFile.readInt(Unknown Source)\n": "EOFException",
		javaEOF + "\tat Store.compact(Store.java:9)\n":                                                   "EOFException",
		javaEOF + "\tat Peer.receive(Peer.java:9)\n":                                                     "",

		"Exception in thread \"io-3\" java.net.SocketException: Broken pipe\n":                      "",
		"thread '<unnamed>' panicked at src/net.rs:1:1:\nErr value: Os { kind: ConnectionReset }\n": "",
		pythonFrames + "ValueError: handled\n":                                                      "",
	} {
		found := deadThreadsIn(t, log)
		reasons := Rules{}.Judge(record.Evidence{Incidents: found}).Reasons
		if want == "" {
			require.Empty(t, found, log)
			continue
		}
		require.Len(t, reasons, 1, log)
		require.Equal(t, doubt.DeadThread, reasons[0].Doubt)
		require.Contains(t, reasons[0].Text, want)

		_, quoted, _ := strings.Cut(reasons[0].Waiver, `["`)
		part, _, _ := strings.Cut(quoted, `"]`)
		require.Empty(t, Rules{ExpectedErrors: []string{part}}.Judge(record.Evidence{Incidents: found}).Reasons, log)
	}
}

func TestARefusedConnectionNeedsACause(t *testing.T) {
	const (
		s       = time.Second
		refusal = "ConnectionRefusedError: [Errno 111] Connection refused\n"
		java    = "Exception in thread \"a\" java.net.ConnectException: Connection refused\n"
		thread  = pythonDeath + refusal
		task    = "Task exception was never retrieved\n" + pythonFrames + refusal
	)
	run := record.Evidence{
		Timeline: record.Timeline{Load: 5 * s, End: 200 * s},
		Ops:      []history.Op{{Outcome: history.OK, Invoke: 5 * s, Return: 7 * s}},
		Faults: []record.Fault{{Name: "first-start", Begun: s, Cleared: 2 * s},
			{Name: "kill", Begun: 20 * s, Cleared: 25 * s}},
		Observations: []record.Observation{{Node: "n2", Error: "starting"}, {Node: "n2", Time: 4 * s},
			{Node: "n2", Time: 60 * s, Error: "down"}, {Node: "n2", Time: 90 * s}},
	}
	for name, c := range map[string]struct {
		log     string
		at      time.Duration
		doubted bool
	}{
		"before any fault":         {thread, 9 * s, true},
		"a task before any fault":  {task, 9 * s, true},
		"long after a fault":       {thread, 45 * s, true},
		"in Java":                  {java, 9 * s, true},
		"while peers start":        {thread, 3 * s, false},
		"before the first success": {thread, 6 * s, false},
		"during a fault":           {thread, 22 * s, false},
		"soon after a fault":       {thread, 30 * s, false},
		"a task after a fault":     {task, 45 * s, false},
		"while a peer is down":     {thread, 80 * s, false},
		"after the run":            {thread, 201 * s, false},
		"a client that hangs up":   {pythonDeath + "BrokenPipeError: [Errno 32] Broken pipe\n", 9 * s, false},
	} {
		t.Run(name, func(t *testing.T) {
			e := run
			e.Incidents = matchesIn(t, OpenLogs(t.TempDir(), Patterns{}), c.log)
			for i := range e.Incidents {
				e.Incidents[i].Since, e.Incidents[i].At = c.at-s/2, c.at
			}
			reasons := Rules{}.Judge(e).Reasons
			require.Equal(t, c.doubted, len(reasons) > 0, reasons)
			require.Empty(t, Rules{ExpectedErrors: []string{"Connection refused"}}.Judge(e).Reasons)
		})
	}
}

func TestRefusedConnectionsHideNoOtherDeath(t *testing.T) {
	var log strings.Builder
	for port := range 2 * maxMatches {
		fmt.Fprintf(&log, "%sConnectionRefusedError: port %d\n", pythonDeath, port)
	}
	require.Len(t, deadThreadsIn(t, log.String()+pythonDeath+"Gap: in the log\n"), 1)
}

func TestTheErrorOfADeadThreadSurvivesShortening(t *testing.T) {
	l := OpenLogs(t.TempDir(), Patterns{})
	var last []string
	for range maxReports + 1 {
		last = l.threadReport(match{Log: strings.Split(pythonDeath+"ValueError: x", "\n")})
	}
	require.Len(t, last, shortReport)
	message, _ := threadError(last)
	require.Equal(t, "ValueError: x", message)
}
