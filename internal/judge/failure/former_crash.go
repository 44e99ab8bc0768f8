package failure

import (
	"cmp"
	"encoding/json"
	"path"
	"regexp"
	"slices"
	"strings"

	"coup/checker/record"
)

// formerCrash returns the signature that release 14945703 gave a crash.
func formerCrash(c record.Crash, log, nodes []string) string {
	message, trace := rootCause(crashMessage(c, log), log)
	signature := "crash: " + shorten(mask(message, nodes))
	if frame := topFrame(message, trace); frame != "" {
		signature += " in " + shorten(mask(frame, nodes))
	}
	return signature
}

// rootCause returns the innermost exception that a Java exception wraps, and its part of the log. The outer one is the
// same for every error of, say, a server's start. Any other message is returned as it is.
func rootCause(message string, log []string) (cause string, trace []string) {
	cause, trace = message, log
	from := slices.IndexFunc(log, func(line string) bool { return strings.Contains(line, message) })
	for i := from + 1; from >= 0 && i < len(log); i++ {
		if inner, wraps := strings.CutPrefix(log[i], "Caused by: "); wraps {
			cause, trace = strings.TrimRight(inner, ". "), log[i:]
		} else if strings.TrimLeft(log[i], " \t") == log[i] { // the stack trace has ended
			break
		}
	}
	return cause, trace
}

var (
	fatalWords = regexp.MustCompile(`(?i)\b(fatal|panic(ked)?|assert(ion)?|segfault)\b|Sanitizer:|terminate called`)
	errorWords = regexp.MustCompile(`(?i)\b(err(or)?|exception|fail(ed|ure)?|cannot|can't|could not|unable|invalid|` +
		`corrupt\w*|damaged|missing|unexpected|warn(ing)?|fatal|panic\w*)\b`)
	// crashStatus matches the exit statuses that say more than an unrelated last log line.
	crashStatus = regexp.MustCompile(`^signal: |^exit status 1(3[2-69]|59)`)
)

// crashMessage returns the part of a node's last output that best identifies why it exited.
func crashMessage(c record.Crash, log []string) string {
	exit := strings.TrimSuffix(c.Status, " (core dumped)")
	if c.Line != "" {
		return message(whole(c.Line, log))
	}
	first, last := message(whole(c.FirstError, log)), message(whole(c.LastLine, log))
	switch {
	case fatalWords.MatchString(first):
		return first
	case crashStatus.MatchString(exit) && !fatalWords.MatchString(last):
		return exit
	case first == "" || errorWords.MatchString(last) && len(strings.Fields(last)) > 3:
		return cmp.Or(last, exit)
	}
	return first // the last line only says that the program gives up
}

// whole undoes the truncation of a quoted log line, whose end would otherwise depend on the length of its paths.
func whole(quoted string, log []string) string {
	start := strings.TrimRight(quoted, ".")
	if _, trace, python := strings.Cut(start, "Traceback (most recent call last): "); python {
		start = trace
	}
	for _, line := range log {
		if line = strings.TrimSpace(line); start != "" && strings.HasPrefix(line, start) {
			return line
		}
	}
	return start
}

var (
	// logPrefix matches the time, process or thread ID and source position that start a log line.
	logPrefix = regexp.MustCompile(`^(?:\s*[\[(<]?(?:(?:[IWEF]?\d[\d\-/:.,+TZ|MCSX]*|UTC|` + calendar +
		`|0x[\da-f]+|[\da-f]{8}\.[\da-f]+)[\])>|:,]*(?:\s+|$)|[\w.]+\.(?:go|cc|cpp|c|rs|py):\d+[\]:]* +|[#*-] ))+`)
	logfmtField = regexp.MustCompile(`\b(?:msg|error|err)=("(?:[^"\\]|\\.)*"|\S+)`)
)

const calendar = `Mon|Tue|Wed|Thu|Fri|Sat|Sun|Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec`

// message returns a log line without its timestamp. For a structured line, it returns the message and the error.
func message(line string) string {
	var fields map[string]any
	var parts []string
	if strings.HasPrefix(line, "{") && json.Unmarshal([]byte(line), &fields) == nil {
		for _, name := range []string{"msg", "message", "error", "err"} {
			if text, _ := fields[name].(string); text != "" {
				parts = append(parts, text)
			}
		}
	} else if strings.Contains(line, "msg=") {
		for _, field := range logfmtField.FindAllStringSubmatch(line, -1) {
			parts = append(parts, strings.Trim(field[1], `"`))
		}
	}
	if len(parts) > 0 {
		return strings.Join(parts, ": ")
	}
	return strings.TrimSpace(logPrefix.ReplaceAllString(line, ""))
}

var (
	// generic matches the messages of language runtimes, which any number of bugs can produce.
	generic     = regexp.MustCompile(`runtime error|nil map|^fatal error: |NullPointer|OutOfBounds|IllegalState|Exception$`)
	goFrame     = regexp.MustCompile(`^([\w./@-]+\.[\w.()*\[\]]+)\(.*\)$`)
	javaFrame   = regexp.MustCompile(`^\s+at (?:[\w.]+/)?([\w.$<>]+)\(`)
	pythonFrame = regexp.MustCompile(`^\s+File "(.*)", line \d+, in (.*)$`)
	library     = regexp.MustCompile(`^(runtime|internal|sync|java|jdk)[./]|^<frozen |/lib/python[\d.]+/`)
)

// topFrame returns the program's function in which a crash happened, if the message alone does not identify the bug.
// At the top level of a Python program, it returns the statement.
func topFrame(message string, trace []string) string {
	for i, line := range slices.Backward(trace) { // Python prints the innermost frame last
		if found := pythonFrame.FindStringSubmatch(line); found != nil && !library.MatchString(found[1]) {
			if found[2] == "<module>" && i+1 < len(trace) && strings.HasPrefix(trace[i+1], "    ") {
				statement, _, _ := strings.Cut(trace[i+1], "  #")
				return strings.TrimSpace(statement)
			}
			return found[2]
		}
	}
	if !generic.MatchString(message) {
		return ""
	}
	for _, line := range trace {
		for _, frame := range []*regexp.Regexp{goFrame, javaFrame} {
			if found := frame.FindStringSubmatch(line); found != nil && !library.MatchString(found[1]) {
				return path.Base(found[1])
			}
		}
	}
	return ""
}
