package exits

import (
	"bufio"
	"io"
	"slices"
	"strings"

	"coup/systems"
)

// A crash is a panic, stack trace or similar crash report in a node's log.
type crash struct {
	at      int    // index of its first line in the log
	line    string // the line that describes the error
	refused bool   // the operating system had denied the program a resource
}

// crashes returns the crashes in a log, in order. Programs also log exceptions that they handle, so an exception's
// stack trace counts only if it is near the end of the log and the program was not killed.
func crashes(log []string, patterns systems.ExitPatterns, killed bool) (all []crash) {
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
		soft := trace || strings.Contains(log[at], systems.Traceback)
		handled := end+1 < len(log) && strings.Contains(log[end+1], " exception, another exception occurred")
		if !handled && (!soft || !killed && len(log)-end <= tailLines) {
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

func mentions(line string, words []string) bool {
	return slices.ContainsFunc(words, func(word string) bool { return strings.Contains(line, word) })
}

// crashed reports whether an exit status denotes a signal that only a bug in the program causes, such as SIGSEGV. It
// also recognizes the status 128+N with which a wrapper shell reports signal N.
func crashed(exit string) bool {
	exit, _ = strings.CutSuffix(exit, " (core dumped)")
	return slices.Contains([]string{
		"signal: segmentation fault", "signal: aborted", "signal: bus error", "signal: illegal instruction",
		"signal: floating point exception",
		"signal: trace/breakpoint trap", "signal: bad system call",
		"exit status 139", "exit status 134", "exit status 135", "exit status 132", "exit status 136",
		"exit status 133", "exit status 159",
	}, exit)
}

// unmistakable lists line prefixes that always indicate a crash, even if the node keeps running.
var unmistakable = []string{"panic: ", "fatal error: ", "thread 'main' panicked at ", `Exception in thread "main" `,
	"Segmentation fault"}

// maxReportLines is the maximum number of log lines in one crash report.
const maxReportLines = 100

// maxLogLine is the length in bytes at which findCrash splits a line.
const maxLogLine = 16 << 20

// findCrash searches the log of a node that was never seen to exit. It finds a crash after which the node's own
// script restarted the server, or a message that the node's state is corrupt. It returns the line that describes the
// error, or "" if there is none, and the log lines of the report.
func findCrash(log io.Reader, patterns systems.ExitPatterns) (message string, report []string) {
	lines := bufio.NewScanner(log)
	lines.Buffer(nil, maxLogLine)
	lines.Split(func(data []byte, atEOF bool) (int, []byte, error) { // a longer line must not end the search
		return bufio.ScanLines(data, atEOF || len(data) >= maxLogLine)
	})
	for lines.Scan() {
		line := lines.Text()
		broken := mentions(line, patterns.Broken)
		if !broken && !slices.ContainsFunc(unmistakable, func(word string) bool { return strings.HasPrefix(line, word) }) {
			continue
		}
		report = []string{line}
		for len(report) < maxReportLines && lines.Scan() {
			report = append(report, lines.Text())
		}
		if broken {
			return line, report
		}
		for _, c := range crashes(report, patterns, true) {
			if !c.refused {
				return c.line, report
			}
		}
	}
	return "", nil
}
