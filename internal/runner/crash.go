package runner

import (
	"bufio"
	"io"
	"slices"
	"strings"

	"coup/systems"
)

// A crash is what a log tells of an end that a program did not mean.
type crash struct {
	at      int    // index of its first line in the log
	line    string // that says what happened
	refused bool   // the machine had refused it something
}

// crashes are those in a log, in their order. Programs also write down exceptions that they handle: such an account
// counts only at the end of a log, and not of a program that was killed.
func crashes(log []string, signs systems.ExitPatterns, killed bool) (all []crash) {
	for at := 0; at < len(log); at++ {
		hard := mentions(log[at], signs.Crashed)
		trace := !hard && at+1 < len(log) && isFrame(log[at+1]) && !isFrame(log[at])
		if !hard && !trace {
			continue
		}
		end := endOf(log, at)
		c := crash{at: at, line: log[at], refused: refusal(log[at:end], signs.Refused) != "" || at > 0 &&
			refusal(log[at-1:at], exhausted) != ""}
		// what it was comes after
		if strings.Contains(c.line, systems.Traceback) || strings.HasSuffix(strings.TrimSpace(c.line), ":") {
			c.line = strings.TrimSpace(c.line) + " " + strings.TrimSpace(log[end-1])
		}
		soft := trace || strings.Contains(log[at], systems.Traceback)
		handled := end+1 < len(log) && strings.Contains(log[end+1], " exception, another exception occurred")
		if !handled && (!soft || !killed && len(log)-end <= lastWords) {
			all = append(all, c)
		}
		at = end - 1
	}
	return all
}

// lastWords is how many lines at the end of a log may say why a program ended, with those of a script that had started
// it.
const lastWords = 20

// exhausted are words for what no program gets by without. A program often tells of it, and then gives up in other
// words.
var exhausted = []string{"no space left on device", "input/output error", "read-only file system",
	"cannot allocate memory", "too many open files"}

// endOf is where the account of a crash ends that begins at a line: after its indented lines, its causes, and the
// message of languages that have it last.
func endOf(log []string, at int) int {
	end := at + 1
	for end < len(log) && (isIndented(log[end]) || strings.HasPrefix(log[end], "Caused by:")) {
		end++
	}
	last := strings.Contains(log[at], systems.Traceback) || strings.Contains(log[at], "panicked at ") &&
		strings.HasSuffix(strings.TrimSpace(log[at]), ":")
	if last && end < len(log) {
		end++
	}
	// Python tells a cause before what it led to.
	if end+3 < len(log) && strings.Contains(log[end+1], "was the direct cause of the following exception") {
		return endOf(log, end+3)
	}
	return end
}

func isIndented(line string) bool {
	return strings.HasPrefix(line, " ") || strings.HasPrefix(line, "\t")
}

// isFrame reports whether a line is one of a stack trace in Java, .NET or JavaScript.
func isFrame(line string) bool {
	return isIndented(line) && strings.HasPrefix(strings.TrimSpace(line), "at ")
}

// refusal is the last line that tells of something that the machine would not give; empty if there is none.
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

// crashed reports whether a node ended by a signal that only its own mistakes cause, or a shell that had started it
// says so.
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

// unmistakable begin a line only where a program crashed, also if its node lives on.
var unmistakable = []string{"panic: ", "fatal error: ", "thread 'main' panicked at ", `Exception in thread "main" `,
	"Segmentation fault"}

// accountOf is how many lines of a log may tell of one crash.
const accountOf = 100

// hiddenCrash finds a crash in the log of a node that nobody saw end, since a script of its own started the server
// again, or that it found its own state broken.
func hiddenCrash(log io.Reader, signs systems.ExitPatterns) (told string, account []string) {
	lines := bufio.NewScanner(log)
	lines.Buffer(nil, 16<<20)
	for lines.Scan() {
		line := lines.Text()
		broken := mentions(line, signs.Broken)
		if !broken && !slices.ContainsFunc(unmistakable, func(word string) bool { return strings.HasPrefix(line, word) }) {
			continue
		}
		account = []string{line}
		for len(account) < accountOf && lines.Scan() {
			account = append(account, lines.Text())
		}
		if broken {
			return line, account
		}
		for _, c := range crashes(account, signs, true) {
			if !c.refused {
				return c.line, account
			}
		}
	}
	return "", nil
}
