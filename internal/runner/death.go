package runner

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"coup/checker"
	"coup/cluster"
	"coup/systems"
)

// NameProcesses is the checker that reports unexpected exits of nodes.
const NameProcesses = checker.NameProcesses

// exitedAsConfigured reports whether a leader exited because of Options.MaxReign.
func exitedAsConfigured(d cluster.Death, o Options, signs systems.ExitPatterns) bool {
	return o.MaxReign > 0 && signs.ReignOver != "" && d.Exit == signs.ReignOver
}

// judge classifies an unexpected exit from its status and log alone. A crash, or a message that the node's state is
// corrupt, is a violation. Anything else is a harness error, and denied reports whether the operating system denied the
// node a resource. log is the node's output since its last start. For a leader that exited because of Options.MaxReign,
// judge is called only if the exit came too early.
func judge(d cluster.Death, o Options, log []string, signs systems.ExitPatterns) (reason checker.Reason, denied bool) {
	reason = checker.Reason{Verdict: checker.Violation, Checker: NameProcesses,
		Details: excerpt(log, signs, killed(d))}
	line := brief(find(log, signs.Broken))
	if line == "" && exitedAsConfigured(d, o, signs) {
		reason.Text = fmt.Sprintf("%s exited as if it had reached its leadership limit, but it had not.", d.Node)
		return reason, false
	}
	if line == "" {
		line, reason.Verdict, denied = cause(d.Exit, log, signs)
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

// mostDetails is the maximum number of log lines that a report shows for an exit.
const mostDetails = 100

// cause returns the log line that explains an exit, and the resulting verdict. A crash is a violation regardless of
// earlier error messages, unless it was caused by a denied resource, which denied reports.
func cause(exit string, log []string, signs systems.ExitPatterns) (line string, means checker.Verdict, denied bool) {
	killed := killed(cluster.Death{Exit: exit})
	found := crashes(log, signs, killed)
	for _, c := range slices.Backward(found) {
		if !c.refused {
			return brief(c.line), checker.Violation, false
		}
	}
	last := exitSummary(log)
	switch refused := refusal(log[max(0, len(log)-lastWords):], signs.Refused); {
	case len(found) > 0:
		return brief(found[len(found)-1].line), checker.Harness, true
	case crashed(exit) && refusal(log[max(0, len(log)-1):], exhausted) == "":
		return last, checker.Violation, false
	case refused != "" && !killed:
		return brief(refused), checker.Harness, true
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

func brief(line string) string {
	line = strings.TrimSpace(line)
	if len(line) > longestLine {
		line = strings.ToValidUTF8(line[:longestLine], "") + "..."
	}
	return line
}

// lastLife returns a node's output since its last start. The log attached to a Death may also include output of the
// previous process.
func lastLife(log []string, signs systems.ExitPatterns) []string {
	for i, line := range slices.Backward(log) {
		if signs.Begins != "" && strings.Contains(line, signs.Begins) {
			return log[i:]
		}
	}
	return log
}
