package exits

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"coup/checker/record"
	"coup/cluster"
	"coup/cluster/nodelog"
)

// signalNotice matches the ways in which the kernel's log, a parent or a signal handler reports a fatal signal. Its
// group is the signal's number, name or description.
var signalNotice = regexp.MustCompile(`(?i)(?:\b(?:(?:terminated|killed|crashed|died|exited) ` +
	`(?:by|of|on|with|from|due to) (?:signal:? |<Signals\.|SIG)|exit signal |got signal |was sent SIG)|` +
	`code=(?:dumped|killed), status=|: signal: )(?:SIG)?(\d+|SEGV|ABRT|BUS|ILL|FPE|` + crashSignals + `)\b`)

// zeroDeaths matches a statistic in the words of a signalNotice, according to which no process has died.
var zeroDeaths = regexp.MustCompile(`(?i)(?:^|[:,;\]] +)(?:no|0) (?:workers|children|(?:\w+ )?processes) (?:were )?` +
	signalNotice.String() + `|` + signalNotice.String() + `(?: so far| in total| total| count)? ?[:=] ?0(?:$|[,;])`)

// noticedSignal returns the crash signal of which a line says that a process died. Its Name is empty if there is none.
func noticedSignal(line string) nodelog.Signal {
	if !mentions(line, []string{"ignal", "SIG", "status="}) { // this test is faster
		return nodelog.Signal{}
	}
	if m := signalNotice.FindStringSubmatch(zeroDeaths.ReplaceAllString(line, " ")); m != nil {
		for _, s := range nodelog.Signals {
			if m[1] == strconv.Itoa(s.Number) || strings.EqualFold("SIG"+m[1], s.Name) ||
				strings.EqualFold(m[1], s.Description) {
				return s
			}
		}
	}
	return nodelog.Signal{}
}

func isSignalNotice(line string) bool { return noticedSignal(line).Name != "" }

// handlerNotice matches the signal notices of a process that is still running.
var handlerNotice = regexp.MustCompile(`(?i)\b(got signal|crashed)\b`)

// onlyClaimsDeath reports whether a line matches only as the notice of a death, which the kernel must have seen too.
func onlyClaimsDeath(line string, patterns Patterns) bool {
	return isSignalNotice(line) && !handlerNotice.MatchString(line) && !isUnmistakable(line) &&
		!mentions(line, patterns.Broken)
}

// mayShowSignal reports whether a line may be about a death by the given signal.
func mayShowSignal(line string, s nodelog.Signal) bool {
	return noticedSignal(line) == s ||
		shellNotice.MatchString(line) && strings.Contains(strings.ToLower(line), s.Description)
}

// diedOf reports whether a line is a notice of the signal that ended the process of an exit.
func (e *exit) diedOf(line string) bool {
	s := noticedSignal(line)
	return s.Name != "" && (strings.HasPrefix(e.Exit.Status, "signal: "+s.Description) ||
		e.Exit.Status == fmt.Sprint("exit status ", 128+s.Number) ||
		!cluster.IsCrashExit(e.Exit.Status) && e.crashed && e.reason.Verdict == record.Violation)
}

// coincide reports whether two lines of a node may have been written about one event.
func coincide(a, b record.Incident) bool {
	return a.Node == b.Node && a.Since-reportTime <= b.At && b.Since-reportTime <= a.At
}

// qualifiesDeath reports whether a line records who sent a signal or when, rather than a death.
func qualifiesDeath(line string) bool {
	return strings.HasPrefix(line, nodelog.ParentSent) || strings.HasPrefix(line, nodelog.Raised) ||
		strings.HasPrefix(line, nodelog.Probed)
}

// probeSignal returns the name of the signal in a notice of a death, if all such deaths at that time may have been
// probes of a start script. Otherwise it returns "".
func (j judge) probeSignal(notice record.Incident) string {
	if !isSignalNotice(notice.Log[0]) && !mentions(notice.Log[0], crashSignalNames) {
		return ""
	}
	for _, s := range nodelog.Signals {
		probes := countLines(j.run.Incidents, nodelog.Probed+s.Name, notice)
		if probes > 0 && mayShowSignal(notice.Log[0], s) &&
			probes >= countLines(j.run.Incidents, nodelog.Died+s.Name, notice) {
			return s.Name
		}
	}
	return ""
}

// mayBeParentsAbort reports whether a line is the notice of a death by SIGABRT from an unknown sender, and no other
// line shows that a process has failed by itself.
func (j judge) mayBeParentsAbort(notice record.Incident) bool {
	onlyNotice := func(i record.Incident) bool {
		return noticedSignal(i.Log[0]).Name == "SIGABRT" && onlyClaimsDeath(i.Log[0], j.Patterns)
	}
	return j.UnseenSenders && onlyNotice(notice) && !slices.ContainsFunc(j.run.Incidents, func(i record.Incident) bool {
		return i.Kind == record.IncidentLogged && len(i.Log) > 0 && coincide(i, notice) && !onlyNotice(i)
	})
}

// nameProcess returns a sentence with the kernel's name for the process in a notice of a death, or "".
func (j judge) nameProcess(notice record.Incident) string {
	for _, i := range slices.Concat([]record.Incident{notice}, j.run.Incidents) {
		if len(i.Log) < 2 || !strings.HasPrefix(i.Log[0], nodelog.Died) || !coincide(i, notice) {
			continue
		}
		process, named := strings.CutPrefix(i.Log[1], nodelog.Named)
		if named && mayShowSignal(notice.Log[0], noticedSignal(i.Log[0])) {
			return " The process was " + process + "."
		}
	}
	return ""
}

// countLines returns how often a line was logged at about the time of an incident, by its node.
func countLines(all []record.Incident, line string, around record.Incident) (n int) {
	for _, i := range all {
		if i.Kind == record.IncidentLogged && len(i.Log) > 0 && i.Log[0] == line && coincide(i, around) {
			n += 1 + i.Repeats
		}
	}
	return n
}

// withoutParentSignals removes the signals that parents sent to their children, and the notices of the resulting
// deaths. Each signal accounts for one death that the kernel has reported, unless another process raised the same
// signal at that time: the child may have survived.
func withoutParentSignals(lines []record.Incident) []record.Incident {
	all := slices.Clone(lines)
	count := func(line string, around record.Incident) int { return countLines(all, line, around) }
	sent := map[string]int{} // by node and signal: signals minus deaths
	for _, i := range all {
		if name, is := strings.CutPrefix(i.Log[0], nodelog.ParentSent); is {
			sent[i.Node+name] += 1 + i.Repeats
		} else if name, is := strings.CutPrefix(i.Log[0], nodelog.Died); is {
			sent[i.Node+name] -= 1 + i.Repeats
		}
	}
	return slices.DeleteFunc(lines, func(i record.Incident) bool {
		return qualifiesDeath(i.Log[0]) ||
			slices.ContainsFunc(nodelog.Signals, func(s nodelog.Signal) bool {
				if !mayShowSignal(i.Log[0], s) || count(nodelog.Raised+s.Name, i) > 0 {
					return false
				}
				n := count(nodelog.ParentSent+s.Name, i)
				return n > 0 && (sent[i.Node+s.Name] >= 0 || n >= count(nodelog.Died+s.Name, i))
			})
	})
}

// repeatsCrash reports whether a line is a notice of a death that another line describes better: the process's own
// report, or the parent's notice instead of the kernel's.
func repeatsCrash(i, other record.Incident, patterns Patterns) bool {
	if !coincide(i, other) || mentions(i.Log[0], patterns.Broken) {
		return false
	}
	switch s, line := noticedSignal(i.Log[0]), other.Log[0]; {
	case s.Name == "":
		return false
	case isSignalNotice(line):
		return strings.HasPrefix(i.Log[0], nodelog.Died) && !strings.HasPrefix(line, nodelog.Died) && mayShowSignal(line, s)
	case shellNotice.MatchString(line):
		return mayShowSignal(line, s)
	default:
		return s.Name == "SIGABRT"
	}
}
