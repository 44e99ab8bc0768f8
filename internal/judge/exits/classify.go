package exits

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"coup/checker/record"
	"coup/cluster"
	"coup/internal/judge/crashlog"
	"coup/nemesis"
	"coup/systems"
)

// A diagnosis is what the status and the log of a process show by themselves.
type diagnosis struct {
	crashed bool // it crashed, or found its state corrupt
	broken  bool // the latter
	denied  bool // the operating system denied it a resource instead
	// defective means a bug even in a node that never served: a crash signal, corrupt state, or a panic of the language
	// runtime. Programs also report a wrong setup with exceptions and explicit panics.
	defective bool
	said      record.Crash
	cited     string   // the whole first line of the message in said.Line
	excerpt   []string // the lines to show
	signature string   // of an exit with a crash
}

// once returns the patterns for a node that has served, or has not. After a successful start, a missing file is the
// node's own fault.
func (p Patterns) once(served bool) Patterns {
	if served {
		p.Refused = nemesis.Without(p.Refused, systems.Missing...)
	}
	return p
}

// diagnose finds the cause of an exit. A crash counts regardless of earlier error messages, unless it was caused by a
// denied resource.
func diagnose(e record.Exit, log []string, patterns Patterns) diagnosis {
	d := diagnosis{said: record.Crash{Status: e.Status}, excerpt: excerpt(log, patterns, killed(e))}
	d.defective = cluster.IsCrashExit(e.Status) || slices.ContainsFunc(log, isRuntimePanic)
	if line := find(log, patterns.Broken); line != "" {
		d.said.Corrupt = corruptLines(log, patterns)
		return d.corrupt(line)
	}
	found := crashes(log, patterns, killed(e))
	if e.StopRequested || cluster.IsRequestedExit(e.Status) {
		found = slices.DeleteFunc(found, func(c crash) bool { return c.survived(log) })
	}
	for _, c := range slices.Backward(found) {
		if !c.refused {
			return d.citing(c, log).identifiedBy(log)
		}
	}
	switch refused := refusal(log[max(0, len(log)-tailLines):], patterns.Refused); {
	case len(found) > 0:
		return d.citing(found[len(found)-1], log)
	case cluster.IsCrashExit(e.Status) && refusal(log[max(0, len(log)-1):], exhausted) == "":
		d = d.identifiedBy(log)
		d.crashed = true
	case refused != "" && !killed(e):
		d.denied, d.said.Line = true, brief(refused)
		return d
	}
	d.said.FirstError, d.said.LastLine = lastMessages(log)
	return d
}

// diagnoseReport is like diagnose for the lines of a running node's log that begin with a match.
func diagnoseReport(log []string, patterns Patterns) diagnosis {
	d := diagnosis{excerpt: log, defective: isRuntimePanic(log[0]) || shellNotice.MatchString(log[0])}
	if mentions(log[0], patterns.Broken) {
		return d.corrupt(log[0])
	}
	c := crash{line: log[0]}
	if s := noticedSignal(log[0]); s.Name != "" && !isUnmistakable(log[0]) {
		d.defective, d.said.Status, d.signature, d.excerpt = true, "signal: "+s.Description, s.Name, log[:1]
		return d.citing(c, log)
	}
	if found := crashes(log, patterns, true); len(found) > 0 && found[0].at == 0 {
		c = found[0]
	}
	return d.citing(c, log)
}

func (d diagnosis) corrupt(line string) diagnosis {
	d.crashed, d.broken, d.defective, d.cited, d.said.Line = true, true, true, line, brief(line)
	return d
}

// corruptLines returns the reports of corrupt state in a log, without repetitions.
func corruptLines(log []string, patterns Patterns) (lines []string) {
	seen := map[string]bool{}
	for _, line := range log {
		if !mentions(line, patterns.Broken) {
			continue
		}
		if key := number.ReplaceAllString(line, "0"); !seen[key] {
			seen[key], lines = true, append(lines, line)
		}
	}
	return lines
}

func (d diagnosis) citing(c crash, log []string) diagnosis {
	d.crashed, d.denied, d.cited, d.said.Line = !c.refused, c.refused, log[c.at], brief(c.line)
	return d
}

// identifiedBy adds the signature of a crash, and the whole log if the excerpt lacks a part of it, such as the root
// cause at the end of a long stack trace.
func (d diagnosis) identifiedBy(log []string) diagnosis {
	identify := func(lines []string) crashlog.Identity {
		return crashlog.Identify(crashlog.Crash{Status: d.said.Status, Log: lines})
	}
	id := identify(log)
	if d.signature = id.Signature; len(log) > len(d.excerpt) {
		if short := identify(d.excerpt); short.Signature != id.Signature || short.Alias != id.Alias {
			d.said.Log = log
		}
	}
	return d
}

// summary quotes what the process said.
func (d diagnosis) summary() string {
	switch said := d.said; {
	case said.Line != "":
		return said.Line
	case said.LastLine == "":
		return "it logged nothing"
	case said.FirstError != "":
		return "first error: " + said.FirstError + "; last log line: " + said.LastLine
	}
	return "last log line: " + d.said.LastLine
}

var number = regexp.MustCompile(`0x[0-9a-f]+|\d+`)

// identity returns a text that is the same for repetitions of one crash: its message and its first stack trace.
func (d diagnosis) identity() string {
	const maxFrames = 12
	parts := []string{d.signature, d.cited, cmp.Or(d.said.Line, d.said.Status+d.summary())}
	for i := 1; i < len(d.excerpt) && i <= maxFrames && d.cited != "" && !d.broken; i++ {
		if isIndented(d.excerpt[i]) {
			parts = append(parts, d.excerpt[i-1], d.excerpt[i])
		} else if isUnmistakable(d.excerpt[i]) {
			break
		}
	}
	return number.ReplaceAllString(strings.Join(parts, "\n"), "0") + crashlog.ErrorCode(parts[1]+" "+parts[2])
}

// isRuntimePanic reports whether a line is one with which the runtime of Go or Rust aborts a defective program.
func isRuntimePanic(line string) bool {
	return strings.HasPrefix(line, "fatal error: ") || strings.Contains(line, "panic") &&
		mentions(line, []string{"runtime error", "out of range", "out of bounds", "nil map", "assertion"})
}

// runtimeErrors matches the errors that language runtimes raise, and that no program uses to stop on purpose.
var runtimeErrors = regexp.MustCompile(`runtime error|nil map|^fatal error: |index out of|out_of_range|interface conversion|` +
	`closed channel|attempt to \w+ (with overflow|by zero)|Option::unwrap|SIG(SEGV|BUS|ILL|FPE)|Segmentation fault|Sanitizer|` +
	`\b(Index|Key|Type|Attribute|Name|UnboundLocal|ZeroDivision|Overflow|Recursion|Reference|Range|StackOverflow)Error\b|` +
	`(NullPointer|NullReference|OutOfBounds|OutOfRange|ClassCast|Arithmetic|DivideByZero|ConcurrentModification|` +
	`NoSuchElement|NegativeArraySize)Exception`)

func (d diagnosis) runtimeError() bool { return runtimeErrors.MatchString(d.said.Line) }

var (
	clockWords = regexp.MustCompile(`(?i)clock|\b(skew|drift)|\btime (has )?(went|gone|moved|jump|changed)`)
	wrongClock = regexp.MustCompile(`(?i)jump|moved|backward|exceed|wrong|too (far|large|big)|off by|more than|` +
		`offset|skew|drift|stopping|exiting|shutting`)
)

// blamesClock reports whether the message with which a process ended is about its clock. Many servers also describe
// their clock when they start.
func (d diagnosis) blamesClock() bool {
	return clockWords.MatchString(d.said.Line) || slices.ContainsFunc([]string{d.said.FirstError, d.said.LastLine},
		func(line string) bool {
			return clockWords.MatchString(line) &&
				(fatalLine.MatchString(line) || errorLine.MatchString(line) || wrongClock.MatchString(line))
		})
}

// deliberate reports whether an exit could be that of a clock guard, which exits, throws an exception, or logs its
// reason and aborts. It does not fail with a runtime error or find its state corrupt.
func (d diagnosis) deliberate() bool {
	return !d.broken && !d.runtimeError() && (!d.defective || isAbort(d.said.Status) && d.blamesClock())
}

// announced reports whether a process exited with the message that a fault expected. That is not so if it went on
// after the message and then crashed, or if it found its state corrupt in another way.
func announced(e record.Exit, log []string, patterns Patterns) bool {
	if e.Permit == "" || e.Permit == cluster.AnyExit {
		return false
	}
	others := slices.DeleteFunc(slices.Clone(patterns.Broken),
		func(word string) bool { return strings.Contains(e.Permit, strings.TrimSpace(word)) })
	for i := len(log) - 1; i >= max(0, len(log)-maxExcerptLines); i-- {
		if strings.Contains(log[i], e.Permit) {
			after := diagnose(e, log[i+1:], patterns)
			return find(log, others) == "" && !after.runtimeError() && !slices.ContainsFunc(log[i+1:], isPanic) &&
				(!cluster.IsCrashExit(e.Status) || isAbort(e.Status))
		}
	}
	return false
}

// isAbort reports whether an exit status means SIGABRT. Unlike other crash signals, programs raise it on purpose.
func isAbort(status string) bool {
	return strings.HasPrefix(status, "signal: aborted") || status == "exit status 134"
}

// killed reports whether something other than coup, such as the kernel, killed the node.
func killed(e record.Exit) bool {
	return e.KilledBy != "" || e.Status == "signal: killed" || e.Status == "exit status 137"
}

// maxExcerptLines is the maximum number of log lines that a report shows for a crash.
const maxExcerptLines = 100

func sentence(text string) string { return strings.TrimSuffix(text, ".") + "." }

// complaint returns the line that most likely explains why a program exited: the line before its usage text if it
// printed one, otherwise the last line.
func complaint(log []string) string {
	for i := len(log) - 1; i > 0; i-- {
		if strings.HasPrefix(log[i], "Usage") && strings.TrimSpace(log[i-1]) != "" {
			return log[i-1]
		}
	}
	return strings.Join(log[max(0, len(log)-1):], "")
}

// find returns the first line that contains one of the words, trying the words in order, or "" if there is none.
func find(log, words []string) string {
	for _, word := range words {
		for _, line := range log {
			if mentions(line, []string{word}) {
				return line
			}
		}
	}
	return ""
}

// longestLine is the maximum number of bytes of a log line that a message quotes.
const longestLine = 200

// brief trims a log line, and truncates it to the length that a message quotes.
func brief(line string) string {
	line = strings.TrimSpace(line)
	if len(line) > longestLine {
		line = strings.ToValidUTF8(line[:longestLine], "") + "..."
	}
	return line
}

// sinceLastStart returns a node's output since its last start. The log attached to a Death may also include output of
// the previous process.
func sinceLastStart(log []string, patterns Patterns) []string {
	for i, line := range slices.Backward(log) {
		if patterns.Begins != "" && strings.Contains(line, patterns.Begins) {
			return log[i:]
		}
	}
	return log
}

// Complaint returns the log line in which a node most likely says why it exited, or "" if it logged nothing. denied
// reports whether its log shows that the operating system denied it a resource.
func (r Rules) Complaint(log []string) (line string, denied bool) {
	return brief(complaint(log)), refusal(log, r.Patterns.Refused) != ""
}
