package exits

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/cluster"
	"coup/systems"
)

// Rules classify the exits of one system's nodes.
type Rules struct {
	Patterns systems.ExitPatterns
	// LimitedLeadership means that leaders are configured to exit after a while.
	LimitedLeadership bool
	// MaxClockOffset is the error of its clock beyond which a node may stop on purpose; 0 if none is declared.
	MaxClockOffset time.Duration
	// NoClockGuard means that the nodes are known never to stop because of their clock.
	NoClockGuard bool
}

// AsConfigured reports whether an exit has the status of a leader that reached its leadership limit.
func (r Rules) AsConfigured(d cluster.Death) bool {
	return r.LimitedLeadership && r.Patterns.ReignOver != "" && d.Exit == r.Patterns.ReignOver
}

// classify classifies an unexpected exit from its status and log alone. A crash, or a message that the node's state is
// corrupt, is a violation. Anything else is a harness error, and denied reports whether the operating system denied the
// node a resource. log is the node's output since its last start. For a leader that exited AsConfigured,
// classify is called only if the exit came too early.
func (r Rules) classify(d cluster.Death, log []string) (reason checker.Reason, denied bool) {
	patterns := r.Patterns
	reason = checker.Reason{Verdict: checker.Violation, Checker: checker.NameProcesses,
		Details: excerpt(log, patterns, killed(d))}
	line := Brief(find(log, patterns.Broken))
	if line == "" && r.AsConfigured(d) {
		reason.Text = fmt.Sprintf("%s exited as if it had reached its leadership limit, but it had not.", d.Node)
		return reason, false
	}
	if line == "" {
		line, reason.Verdict, denied = cause(d.Exit, log, patterns)
	}
	reason.Text = fmt.Sprintf("%s exited unexpectedly (%s): %s", d.Node, d.Exit, line)
	if by := cmp.Or(d.Killed, line); reason.Verdict == checker.Harness && killed(d) {
		reason.Text = fmt.Sprintf("%s was killed from outside coup (%s): %s", d.Node, d.Exit, by)
	}
	return reason, denied
}

// killed reports whether something other than coup, such as the kernel, killed the node.
func killed(d cluster.Death) bool {
	return d.Killed != "" || d.Exit == "signal: killed" || d.Exit == "exit status 137"
}

// maxExcerptLines is the maximum number of log lines that a report shows for an exit.
const maxExcerptLines = 100

// cause returns the log line that explains an exit, and the resulting verdict. A crash is a violation regardless of
// earlier error messages, unless it was caused by a denied resource, which denied reports.
func cause(exit string, log []string, patterns systems.ExitPatterns) (line string, verdict checker.Verdict,
	denied bool) {
	killed := killed(cluster.Death{Exit: exit})
	found := crashes(log, patterns, killed)
	for _, c := range slices.Backward(found) {
		if !c.refused {
			return Brief(c.line), checker.Violation, false
		}
	}
	last := exitSummary(log)
	switch refused := refusal(log[max(0, len(log)-tailLines):], patterns.Refused); {
	case len(found) > 0:
		return Brief(found[len(found)-1].line), checker.Harness, true
	case crashed(exit) && refusal(log[max(0, len(log)-1):], exhausted) == "":
		return last, checker.Violation, false
	case refused != "" && !killed:
		return Brief(refused), checker.Harness, true
	}
	return last, checker.Harness, false
}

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
			if strings.Contains(line, word) {
				return line
			}
		}
	}
	return ""
}

// longestLine is the maximum number of bytes of a log line that a message quotes.
const longestLine = 200

// Brief trims a log line, and truncates it to the length that a message quotes.
func Brief(line string) string {
	line = strings.TrimSpace(line)
	if len(line) > longestLine {
		line = strings.ToValidUTF8(line[:longestLine], "") + "..."
	}
	return line
}

// sinceLastStart returns a node's output since its last start. The log attached to a Death may also include output of
// the previous process.
func sinceLastStart(log []string, patterns systems.ExitPatterns) []string {
	for i, line := range slices.Backward(log) {
		if patterns.Begins != "" && strings.Contains(line, patterns.Begins) {
			return log[i:]
		}
	}
	return log
}

// Complaint returns the log line in which a node most likely says why it exited, or "" if it logged nothing. denied
// reports whether its log shows that the operating system denied it a resource.
func (r Rules) Complaint(d cluster.Death) (line string, denied bool) {
	log := sinceLastStart(d.Log, r.Patterns)
	return Brief(complaint(log)), refusal(log, r.Patterns.Refused) != ""
}
