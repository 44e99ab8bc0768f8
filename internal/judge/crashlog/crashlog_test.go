package crashlog

import (
	"encoding/json"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func identify(status, log string) Identity {
	return Identify(Crash{Status: status, Log: strings.Split(log, "\n"), Nodes: []string{"east", "west"}})
}

func TestSignaturesDoNotDependOnWhatCollectsTheLog(t *testing.T) {
	fixtures := readFixtures(t, "testdata/logs/tuning")
	for name, format := range map[string]string{
		"journal":     "Jan  2 03:04:05 db-a store[812]: LINE",
		"compose":     "\x1b[36mstore-1  |\x1b[0m LINE\r",
		"kubernetes":  "2026-01-02T03:04:05.678901234Z stderr F LINE",
		"supervisor":  "[2026-01-02 03:04:05] [n2] LINE",
		"docker":      `{"log":QUOTED,"stream":"stderr"}`,
		"interleaved": "LINE\n2026/01/02 03:04:05 INFO heartbeat to n2 failed",
		"unmarked":    "LINE\n2026/01/02 03:04:05 sent a heartbeat to n2",
	} {
		for i, f := range fixtures {
			if i%2 == 1 {
				continue
			}
			log := "2026/01/02 03:04:05 ERROR cannot reach n3, retrying\n"
			for l := range strings.SplitSeq(strings.TrimSuffix(f.log, "\n"), "\n") {
				quoted, _ := json.Marshal(l + "\n")
				log += strings.NewReplacer("LINE", l, "QUOTED", string(quoted)).Replace(format) + "\n"
			}
			got := identify(f.header["status"], log+"server exited with an error")
			assert.Equal(t, f.got.Signature, got.Signature, "%s of %s", name, f.path)
		}
	}
}

func TestMessages(t *testing.T) {
	for want, logs := range map[string][]string{
		"cannot join *: member * is unknown": {
			`{"level":"fatal","ts":"2026-12-29T08:00:00Z","msg":"cannot join 10.0.0.2:2380","error":"member 8e9e05c5 is unknown"}`,
			`time=2027-01-01T00:00:00Z level=error msg="cannot join db.internal:9" error="member blue is unknown"`,
			"3:04PM FTL main.go:7 > cannot join west error=\"member 7 is unknown\" term=4",
			"2026-01-02T03:04:05.000Z\tFATAL\traft/join.go:7\tcannot join n2\t{\"error\": \"member 7 is unknown\"}",
			"F0102 03:04:05.678901    812 join.cc:7] cannot join [::1]:80: member 'a b' is unknown",
			"2026-01-02 03:04:05,678 - store.raft - CRITICAL - cannot join n1: member node-a is unknown",
			"[2026-01-02T03:04:05Z ERROR store::raft] cannot join http://a/b: member -1 is unknown",
			"2026-01-02 03:04:05,678 n1 pid=7 kv.wal CRITICAL MainThread cannot join n1: member 1 is unknown",
			"kv-n1 2026/01/02 03:04:05 /src/a.go:7: cannot join n1: member 1 is unknown term=4",
			"Error: cannot join n1\n\nCaused by:\n    0: member 1 is unknown",
			"ERROR request failed\njava.io.IOException: reset\n\tat a.B.c(B.java:1)\nINFO joining\n" +
				"FATAL cannot join n1: member 1 is unknown"},
		"the log does not fit the schema in schema.sql": {
			"fatal: the log does not fit the schema in /home/josé/My Projects (old)/store/schema.sql",
			"fatal: the log does not fit the schema in conf/schema.sql"},
		"could not locate a valid checkpoint record": {
			"2026-01-02 03:04:05.678 UTC [7] PANIC:  could not locate a valid checkpoint record\n" +
				"2026-01-02 03:04:05.679 UTC [9] FATAL:  the database system is starting up\n" +
				"2026-01-02 03:04:05.680 UTC [1] LOG:  startup process (PID 7) was terminated by signal 6: Aborted"},
		"panic: record * is torn in main.put": {
			"worker 3 crashed: record alpha is torn\ngoroutine 1 [running]:\nmain.guard()\npanic({0x1?})\nmain.put(...)"},
		"panic: close failed; torn in main.put": {"panic: close failed\n\ttorn\n\ngoroutine 1 [running]:\nmain.put()"},
		"Torn: bad entry * in load":             {"fatal error in worker: Torn: bad entry {1 bob}\n    at load (/a.js:1:2)"},
		"wal is torn":                           {"^\nwal is torn\n(Use `node --trace-uncaught ...` to show where the exception was thrown)"},
		"Error: ENOENT: no such file or directory, open 'wal.log'": {
			"Error: ENOENT: no such file or directory, open '/a/wal.log'\nEmitted 'error' event on ReadStream instance at:\n" +
				"    at emitErrorNT (node:internal/streams/destroy:169:8)"},
		"key mismatch in the index":  {"ERROR key mismatch in the index"},
		"key overflow in the index":  {"ERROR key overflow in the index"},
		"panic: lost a vote in a.rs": {"thread 'x' panicked at 'lost a vote', src/a.rs:1:2"},
	} {
		for _, log := range logs {
			got := identify("exit status 1", log)
			assert.Equal(t, want, got.Signature, log)
			assert.True(t, got.Specific, log)
		}
	}
}

func TestCrashesThatAnyBugCanCauseAreNotSpecific(t *testing.T) {
	for _, log := range []string{"", "listening on port 80", "INFO ready to serve requests", "fatal: unexpected EOF",
		"ERROR failed to start the server", "panic: runtime error: integer divide by zero", "free(): invalid pointer",
		"panic: assignment to entry in nil map", `Exception in thread "main" java.lang.NullPointerException`,
		"thread 'main' has overflowed its stack", "start.sh: line 3:  812 Segmentation fault  ./store --data here",
		"TypeError: 'NoneType' object is not subscriptable",
		"ERROR cannot reach the peer\nINFO elected\nINFO serving\nINFO compacting\nINFO compacted",
	} {
		got := identify("exit status 1", log)
		assert.False(t, got.Specific, log)
		assert.NotEmpty(t, got.Signature, log)
	}
	assert.Equal(t, identify("signal: segmentation fault (core dumped)", ""),
		identify("exit status 139", "ERROR cannot reach the peer"))
}

// Catches a signature that has only what two bugs share, such as a handled exception or the message of a watchdog.
func TestSharedErrorsDoNotHideTheDistinctOne(t *testing.T) {
	traceback := func(statement, message string) string {
		return "Traceback (most recent call last):\n  File \"a.py\", line 1, in f\n    " + statement + "\n" + message + "\n"
	}
	own, handled := traceback(`raise OSError("BUG")`, "OSError: BUG"), traceback("cache[k]", "KeyError: 1")
	watchdog := traceback(`raise OSError("a thread died")`, "OSError: a thread died")
	for _, log := range []string{
		handled + "During handling of the above exception, another exception occurred:\n" + own,
		handled + "CRITICAL BUG",
		own + watchdog,
		traceback(`raise OSError(f"store is corrupt: {what}")`, "OSError: store is corrupt: BUG"),
		"error: BUG\nFATAL: kvstore quit, check the output",
	} {
		with := func(bug string) string {
			return identify("exit status 1", strings.ReplaceAll(log, "BUG", bug)).Signature
		}
		assert.NotEqual(t, with("journal has a gap at 1"), with("snapshot checksum is wrong"), log)
	}
	assert.False(t, identify("exit status 1", watchdog).Specific)
}

func TestAMessageExplainsOnlyAnImmediateAbort(t *testing.T) {
	const message = "FATAL journal has a gap"
	exit := identify("exit status 1", message).Signature
	assert.Equal(t, exit, identify(aborted, message).Signature)
	assert.NotEqual(t, exit, identify(aborted, message+"\nINFO repaired it\nINFO serving requests").Signature)
	assert.NotEqual(t, exit, identify("signal: segmentation fault", message).Signature)
}

func TestAKnownMessageSelectsItsReport(t *testing.T) {
	log := []string{"12:00:00 index is corrupt", "panic: boom", "goroutine 1 [running]:", "main.apply()"}
	require.Equal(t, "index is corrupt", Identify(Crash{Log: log, Message: log[0]}).Signature)
	require.Equal(t, "main.apply", Identify(Crash{Log: log, Message: log[1]}).Place)
}

func TestLongMessagesKeepTheirRootCause(t *testing.T) {
	start := "fatal: " + strings.Repeat("wrapped again and ", 1000)
	a, b := identify("", start+"torn record"), identify("", start+"stale snapshot")
	require.NotEqual(t, a.Signature, b.Signature)
	require.Contains(t, a.Title, "torn record")
}

func FuzzIdentify(f *testing.F) {
	for _, log := range []string{"fatal: \xff\x00\x1b]0;x\a \u202e'", "\tat a.B.c(B.java:1)\n... 9 more", `{"msg":"\u001b"}`,
		"Traceback (most recent call last):\n  File \"a\", line 1, in b", "thread 'a' panicked at a.rs:1:2:\nAny {",
		"Error: a\n at b (c.js:1:2)\nCaused by: X\n... 99999999999999999999 more", "SIGSEGV at\n#0 0x1 in a /b"} {
		f.Add(log)
	}
	f.Fuzz(func(t *testing.T, log string) {
		got := identify("", log)
		require.NotEmpty(t, got.Signature)
		require.LessOrEqual(t, utf8.RuneCountInString(got.Signature), maxSignature)
		require.False(t, strings.ContainsFunc(got.Title+got.Signature, func(r rune) bool { return !unicode.IsPrint(r) }))
	})
}
