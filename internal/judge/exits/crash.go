package exits

import (
	"regexp"
	"slices"
	"strings"

	"coup/cluster/nodelog"
	"coup/systems"
)

// A crash is a panic, stack trace or similar crash report in a node's log.
type crash struct {
	at      int    // index of its first line in the log
	line    string // the line that describes the error
	refused bool   // the operating system had denied the program a resource
	soft    bool   // it is an exception, which the program may have handled
}

// crashes returns the crashes in a log, in order. Programs also log exceptions that they handle, so an exception's
// stack trace counts only if it is near the end of the log and the program was not killed.
func crashes(log []string, patterns Patterns, killed bool) (all []crash) {
	for at := 0; at < len(log); at++ {
		hard := mentions(log[at], patterns.Crashed)
		trace := !hard && at+1 < len(log) && isFrame(log[at+1]) && !isFrame(log[at])
		if !hard && !trace {
			continue
		}
		end := reportEnd(log, at)
		c := crash{at: at, line: log[at], refused: refusal(log[at:end], patterns.Refused) != "" || at > 0 &&
			refusal(log[at-1:at], exhausted) != ""}
		// In these formats, the error message is the last line of the report.
		if strings.Contains(c.line, systems.Traceback) || strings.HasSuffix(strings.TrimSpace(c.line), ":") {
			c.line = strings.TrimSpace(c.line) + " " + strings.TrimSpace(log[end-1])
		}
		c.soft = trace || strings.Contains(log[at], systems.Traceback)
		handled := end+1 < len(log) && strings.Contains(log[end+1], " exception, another exception occurred")
		if !handled && (!c.soft || !killed && len(log)-end <= tailLines) {
			all = append(all, c)
		}
		at = end - 1
	}
	return all
}

// tailLines is how many lines at the end of a log are searched for the reason of an exit. It allows for further output
// from a wrapper script.
const tailLines = 20

// exhausted lists the messages of resource errors that no program can work around. A program often logs one of them and
// then exits with a different message.
var exhausted = []string{"no space left on device", "input/output error", "read-only file system",
	"cannot allocate memory", "too many open files"}

// leakable lists the messages about resources that no fault takes away, and that a node may have used up itself.
var leakable = []string{"too many open files", "cannot allocate memory", "out of memory", "outofmemoryerror",
	"bad_alloc"}

// lostConnection matches the exceptions that servers log and survive when a client or a peer goes away.
var lostConnection = regexp.MustCompile(`(?i)connection ?(reset|refused|aborted)|broken ?pipe|ECONNRESET|EPIPE`)

// survived reports whether a crash is only an exception about a lost connection, after which the log goes on.
func (c crash) survived(log []string) bool {
	return c.soft && lostConnection.MatchString(c.line) && strings.Join(log[reportEnd(log, c.at):], "") != ""
}

// lastRuntimeError returns the message of the last stack trace in a log that shows a runtime error, or "".
func lastRuntimeError(log []string, patterns Patterns) string {
	for at := range slices.Backward(log) {
		for _, c := range crashes(log[at:reportEnd(log, at)], patterns, false) {
			if c.soft && runtimeErrors.MatchString(c.line) {
				return c.line
			}
		}
	}
	return ""
}

// reportEnd returns the index just past the crash report that starts at log[at]. The report includes indented lines,
// "Caused by" sections and, for Python and Rust, the trailing error message.
func reportEnd(log []string, at int) int {
	end := at + 1
	for end < len(log) && (isIndented(log[end]) || strings.HasPrefix(log[end], "Caused by:")) {
		end++
	}
	last := strings.Contains(log[at], systems.Traceback) || strings.Contains(log[at], "panicked at ") &&
		strings.HasSuffix(strings.TrimSpace(log[at]), ":")
	if last && end < len(log) {
		end++
	}
	// Python prints a cause before the exception that it led to.
	if end+3 < len(log) && strings.Contains(log[end+1], "was the direct cause of the following exception") {
		return reportEnd(log, end+3)
	}
	return end
}

func isIndented(line string) bool {
	return strings.HasPrefix(line, " ") || strings.HasPrefix(line, "\t")
}

// isFrame reports whether a line is a stack frame in the format of Java, .NET or JavaScript.
func isFrame(line string) bool {
	return isIndented(line) && strings.HasPrefix(strings.TrimSpace(line), "at ")
}

// refusal returns the last line whose lowercase form contains one of the given resource error messages, or "" if there
// is none.
func refusal(log, words []string) string {
	for _, line := range slices.Backward(log) {
		if mentions(strings.ToLower(line), words) {
			return line
		}
	}
	return ""
}

// mentions reports whether a line contains one of the words, as it was written or as a terminal shows it.
func mentions(line string, words []string) bool {
	shown := nodelog.WithoutColors(line)
	return slices.ContainsFunc(words, func(word string) bool {
		return strings.Contains(line, word) || len(shown) < len(line) && strings.Contains(shown, word)
	})
}

var (
	rustPanic = regexp.MustCompile(`^thread 'main' (\(\d+\) )?panicked at `)
	// shellNotice matches the line with which sh or bash reports that a command died of a crash signal.
	shellNotice = regexp.MustCompile(`^(?:Segmentation fault|(?:` + crashSignals + `)(?: \(core dumped\))?$|` +
		`[^:]+: line \d+: +\d+ (?:` + crashSignals + `)\b)`)
)

const crashSignals = "Segmentation fault|Aborted|Bus error|Illegal instruction|Floating point exception"

var crashSignalNames = strings.Split(crashSignals, "|")

// isPanic reports whether a line begins the report with which a language runtime ends a program.
func isPanic(line string) bool {
	return slices.ContainsFunc([]string{"panic: ", "fatal error: ", "SIGSEGV: ", `Exception in thread "main" `},
		func(prefix string) bool { return strings.HasPrefix(line, prefix) }) || rustPanic.MatchString(line)
}

// isAbortReport reports whether a line is one that the runtime of C, C++ or Go prints before it dies of a signal.
func isAbortReport(line string) bool {
	return strings.HasSuffix(line, "' failed.") && strings.Contains(line, ": Assertion `") ||
		slices.ContainsFunc([]string{"terminate called ", "SIGABRT: abort", "SIGBUS: bus", "SIGILL: illegal",
			"SIGFPE: floating"}, func(prefix string) bool { return strings.HasPrefix(line, prefix) })
}

// isUnmistakable reports whether a line always indicates a crash, even if the node keeps running.
func isUnmistakable(line string) bool {
	return isPanic(line) || isAbortReport(line) ||
		mentions(line, crashSignalNames) && shellNotice.MatchString(line) // the first test is faster
}
