package exits

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/cluster"
	"coup/systems"
	"coup/systems/raftnode"
)

var (
	patterns = systems.ExitPatternsOf(raftnode.System{})
	common   = Rules{Patterns: Patterns(systems.CommonExitPatterns())}
)

func atZero(time.Time) time.Duration { return 0 }

// classify records and diagnoses an exit. Its verdict is Violation for a crash, and otherwise Harness.
func classify(patterns systems.ExitPatterns, d cluster.Death, log []string) record.Reason {
	d.Log = log
	i := Rules{Patterns: Patterns(patterns)}.Incident(d, atZero)
	e := exit{Incident: i, diagnosis: diagnose(*i.Exit, i.Log, Patterns(patterns))}
	reason := record.Reason{Verdict: record.Harness, Text: e.describe(), Details: e.excerpt}
	if e.crashed {
		reason.Verdict = record.Violation
	}
	return reason
}

// Catches a node's own report of a bug that is treated as a harness error, and a node that is blamed when the machine
// denies it a resource or kills it.
func TestClassify(t *testing.T) {
	for _, test := range []struct {
		name string
		log  []string
		want record.Verdict
	}{
		{"broken invariant", []string{`{"level":"ERROR","err":"raft: broken invariant: two leaders in term 4"}`, "bye"},
			record.Violation},
		{"panic", []string{"panic: runtime error: index out of range", "goroutine 1 [running]:"}, record.Violation},
		{"the runtime gives up", []string{"fatal error: concurrent map writes"}, record.Violation},
		{"a log that does not read back", []string{"store: corrupt entry at 17"}, record.Violation},
		{"a store that is asked for what it must not do",
			[]string{"replica: truncating the log to 410: store: refusing to compact: the snapshot at 407 does not cover entry 410"},
			record.Violation},
		{"an invariant, then no space", []string{"no space left on device", "raft: broken invariant: gap"},
			record.Violation},
		{"no port", []string{"listen tcp :8080: bind: address already in use"}, record.Harness},
		{"no space, and a panic over it", []string{"panic: write: no space left on device"}, record.Harness},
		{"killed by the machine", nil, record.Harness},
		{"the name of its directory", []string{"node starts in runs/corruption"}, record.Harness},
		{"killed by the machine at work", []string{"serving"}, record.Harness},
	} {
		t.Run(test.name, func(t *testing.T) {
			reason := classify(patterns, cluster.Death{Node: "n2", Exit: "exit status 2"}, test.log)
			require.Equal(t, test.want, reason.Verdict)
			require.Contains(t, reason.Text, "n2 exited unexpectedly (exit status 2)")
		})
	}
}

// Catches a node with a wrong flag for which the report shows only the end of a long usage message.
func TestClassifyFindsTheComplaint(t *testing.T) {
	for want, log := range map[string][]string{
		"flag provided but not defined: -prt": {"flag provided but not defined: -prt", "Usage of server:", "  -port string",
			"    	port to serve on"},
		"server: error: no such option: --prt": {"usage: server [--port PORT]", "server: error: no such option: --prt"},
	} {
		reason := classify(patterns, cluster.Death{Node: "n2", Exit: "exit status 2"}, log)
		require.Equal(t, "n2 exited unexpectedly (exit status 2): last log line: "+want+".", reason.Text)
	}
}

// Catches a crash that is blamed on the machine because of an earlier warning, or missed because it comes from another
// programming language. It also catches a machine error that is reported as a crash.
func TestACrashOutweighsEarlierErrors(t *testing.T) {
	const harmless = "open cache.json: no such file or directory; it begins with an empty cache"
	const python = systems.Traceback + ":\n  File \"server.py\", line 7, in <module>\n    serve()\n"
	const java = "\tat org.example.Store.apply(Store.java:42)\n\tat org.example.Main.main(Main.java:7)\n"
	const handled = "\n\nDuring handling of the above exception, another exception occurred:\n\n"
	const caused = "\n\nThe above exception was the direct cause of the following exception:\n\n"
	for _, c := range []struct {
		name, exit, log string
		want            record.Verdict
		wantText        string
	}{
		{"Go", "exit status 2", "panic: index out of range\n\ngoroutine 1 [running]:", record.Violation,
			"panic: index out of range"},
		{"Go, full disk", "exit status 2", "panic: write: no space left on device\n\ngoroutine 1 [running]:",
			record.Harness, "no space left"},
		{"Go, which gives up after it told of a full disk", "exit status 2",
			"cannot save: no space left on device\npanic: cannot save", record.Harness, "panic: cannot save"},
		{"Go, by a signal", "exit status 2",
			"SIGSEGV: segmentation violation\nPC=0x47c3a1 m=0 sigcode=0\n\ngoroutine 0 gp=0x1 [idle]:",
			record.Violation, "SIGSEGV"},
		{"Python", "exit status 1", python + "KeyError: 'k7'", record.Violation, "KeyError: 'k7'"},
		{"Python, no port", "exit status 1", python + "OSError: [Errno 98] Address already in use", record.Harness,
			"Address already in use"},
		{"Python, in a handler", "exit status 1", python + "FileNotFoundError: [Errno 2] No such file or directory: 'x'" +
			handled + python + "KeyError: 'k7'", record.Violation, "KeyError"},
		{"Python, by a cause", "exit status 1", python + "OSError: [Errno 28] No space left on device" + caused + python +
			"RuntimeError: cannot save", record.Harness, "cannot save"},
		{"Python, not installed", "exit status 1", python + "ModuleNotFoundError: No module named 'redis'",
			record.Harness, "redis"},
		{"Python, an exception long ago", "exit status 1", python + "ConnectionResetError: [Errno 104]" +
			strings.Repeat("\nserved", 100), record.Harness, "last log line: served"},
		{"Python, killed by the machine", "signal: killed", python + "ConnectionResetError: [Errno 104]", record.Harness,
			"ConnectionResetError"},
		{"Java", "exit status 1", "Exception in thread \"main\" java.lang.IllegalStateException: gap in the log\n" + java,
			record.Violation, "gap in the log"},
		{"Java, logged", "exit status 1", "ERROR it ends\njava.lang.IllegalStateException: gap in the log\n" + java,
			record.Violation, "gap in the log"},
		{"Java, full disk", "exit status 1", "Exception in thread \"main\" java.io.UncheckedIOException: x\n" + java +
			"Caused by: java.io.IOException: No space left on device\n" + java, record.Harness, "x"},
		{"Java's machine", "exit status 134",
			"#\n# A fatal error has been detected by the Java Runtime Environment:\n#\n#  SIGSEGV (0xb)",
			record.Violation, "fatal error"},
		{"Rust", "exit status 101", "thread 'main' panicked at src/main.rs:5:9:\nindex out of bounds\nnote: run with",
			record.Violation, "index out of bounds"},
		{"Rust, no port", "exit status 101",
			"thread 'main' panicked at src/main.rs:5:9:\nOs { code: 98, message: \"Address already in use\" }",
			record.Harness, "Address"},
		{"C++", "signal: aborted",
			"terminate called after throwing an instance of 'std::out_of_range'\n  what():  vector::at",
			record.Violation, "out_of_range"},
		{"C++, no memory", "signal: aborted (core dumped)",
			"terminate called after throwing an instance of 'std::bad_alloc'\n  what():  std::bad_alloc",
			record.Harness, "bad_alloc"},
		{"a signal", "signal: segmentation fault", "serving", record.Violation, "last log line: serving"},
		{"a signal, and silence", "signal: aborted", "", record.Violation, "it logged nothing"},
		{"a signal, told by a shell", "exit status 139", "serving", record.Violation, "last log line: serving"},
		{"an abort over a full disk", "exit status 134", "FATAL: write: No space left on device",
			record.Harness, "No space left"},
		{"a shell that goes on", "exit status 1",
			"start.sh: line 3:  9 Segmentation fault      (core dumped) ./server\nthe server has ended",
			record.Violation, "Segmentation fault"},
		{"a supervisor that gives up", "exit status 1",
			"panic: gap\n\ngoroutine 1 [running]:\nstarting it again\nlisten: address already in use\nit gives up",
			record.Violation, "panic: gap"},
		{"a supervisor of Python", "exit status 1",
			strings.Repeat(python+"ValueError: gap\nserver ended with 1, starting it again\n", 3),
			record.Violation, "ValueError: gap"},
		{"no port", "exit status 1", "listen tcp :4100: bind: address already in use", record.Harness,
			"address already in use"},
		{"killed by the machine", "exit status 137", "serving", record.Harness, "last log line: serving"},
	} {
		t.Run(c.name, func(t *testing.T) {
			for _, before := range []string{"", harmless + "\n", harmless + "\nserving\n"} {
				log := strings.Split(strings.TrimSpace(before+c.log), "\n")
				if c.log == "" && before == "" {
					log = nil
				}
				reason := classify(systems.CommonExitPatterns(), cluster.Death{Node: "n1", Exit: c.exit}, log)
				require.Equal(t, c.want, reason.Verdict, reason.Text)
				if c.log != "" || before == "" {
					require.Contains(t, reason.Text, c.wantText)
				}
			}
		})
	}
}

// Catches a crash that is blamed on the machine because a fault broke the disk before an earlier restart, and the
// reverse.
func TestLogsOfEarlierProcessesAreIgnored(t *testing.T) {
	const starts = `{"msg":"node starts"}`
	const injected, corrupt, crash = "faultfs: injected: fsync: input/output error", "corruption in the log", "panic: x"
	trace := strings.Split(strings.Repeat("\ttrace,", 20000), ",")
	for name, c := range map[string]struct {
		log  []string
		want record.Verdict
	}{
		"a crash after a broken disk": {[]string{starts, injected, starts, crash}, record.Violation},
		"one with a long trace": {slices.Concat([]string{starts, injected, starts, crash}, trace),
			record.Violation},
		"killed by the machine after a damaged disk": {[]string{starts, corrupt, starts}, record.Harness},
	} {
		t.Run(name, func(t *testing.T) {
			reason := classify(patterns, cluster.Death{Node: "n1", Exit: "exit status 2"}, c.log)
			require.Equal(t, c.want, reason.Verdict)
			require.LessOrEqual(t, len(reason.Details), maxExcerptLines)
		})
	}
}

// Catches a crash that is mistaken for a leader's configured exit, although the exit code differs or the node was not
// configured to exit.
func TestOnlyConfiguredLeadersMayExit(t *testing.T) {
	planned := func(limit time.Duration, status string) bool {
		rules := Rules{Patterns: Patterns(patterns), Leadership: limit}
		return rules.Incident(cluster.Death{Exit: status}, atZero).Exit.Planned
	}
	require.True(t, planned(time.Second, "exit status 4"))
	require.False(t, planned(time.Second, "exit status 2"))
	require.False(t, planned(0, "exit status 4"))
}
