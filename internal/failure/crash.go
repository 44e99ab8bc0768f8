package failure

import (
	"cmp"
	"encoding/json"
	"path"
	"regexp"
	"slices"
	"strings"

	"coup/checker"
)

// The sentences in which the runner reports a crash. Run directories store them, so the forms of earlier releases must
// stay recognizable.
var (
	exitText = regexp.MustCompile(`(?s)^\S+ (?:exited unexpectedly \((.*?)\)|crashed, and started again by itself|` +
		`detected that its state was corrupt and kept running): (.*?)` +
		`(?:\. It (?:had |cannot restart|was restarted|exited).*)?$`)
	exitsAgain     = regexp.MustCompile(`(\S+) exits each time`)
	firstStartExit = regexp.MustCompile(`(?s) \(([\w-]+): (?:((?:exit status|signal:) [^;]*); )?(.*?)\)` +
		`(?: \([\w-]+: |\. To repeat|\.$)`)
)

// classifyExit classifies a reason about a node that exited or logged a crash.
func (s *symptom) classifyExit(nodes []string) {
	s.role, s.nodes = crash, s.nodes[:min(1, len(s.nodes))]
	found := exitText.FindStringSubmatch(s.Text)
	if found == nil {
		return
	}
	did := "crashed"
	switch {
	case strings.Contains(s.Text, "cannot restart"):
		did = "cannot restart"
	case strings.Contains(s.Text, "state was corrupt and kept running"):
		did = "found its state corrupt"
	}
	node, _, _ := strings.Cut(s.Text, " ")
	s.nameCrash(node+" "+did, found[1], strings.TrimSuffix(found[2], "."), nodes)
}

// classifyFirstStart classifies a reason about a cluster that did not survive a crash in its first start.
func (s *symptom) classifyFirstStart(nodes []string) {
	s.role, s.firstStart = outage, true
	s.anomaly, s.headline = "cluster does not form", "The cluster did not form"
	s.circumstance = afterFirstStart
	_, outcome, _ := strings.Cut(s.Text, "The cluster did not recover")
	if dead := exitsAgain.FindStringSubmatch(outcome); dead != nil {
		outcome = outcome[max(0, strings.Index(outcome, " ("+dead[1]+": ")):]
	} else if s.Verdict != checker.Violation { // a node that exited once and then ran does not explain the outage
		return
	}
	if found := firstStartExit.FindStringSubmatch(outcome); found != nil {
		s.role, s.circumstance, s.nodes = crash, "", []string{found[1]}
		s.nameCrash(found[1]+" cannot restart", found[2], found[3], nodes)
	}
}

// nameCrash sets the anomaly and the headline from an exit status and the runner's summary of the log.
func (s *symptom) nameCrash(subject, exit, summary string, nodes []string) {
	message, trace := rootCause(crashMessage(exit, summary, s.Details), s.Details)
	s.anomaly, s.headline = "crash: "+shorten(mask(message, nodes)), subject+": "+shorten(message)
	if frame := topFrame(message, trace); frame != "" {
		s.anomaly += " in " + shorten(mask(frame, nodes))
	}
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
func crashMessage(exit, summary string, log []string) string {
	exit = strings.TrimSuffix(exit, " (core dumped)")
	first, last, unrecognized := strings.Cut(summary, "last log line: ")
	if summary == "it logged nothing" {
		return exit
	}
	if !unrecognized {
		return message(whole(summary, log))
	}
	first = message(whole(strings.TrimSuffix(strings.TrimPrefix(first, "first error: "), "; "), log))
	last = message(whole(last, log))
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
