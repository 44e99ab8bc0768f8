// Package exits decides what it means when a node exits or logs a crash: a bug in the system, an effect of a fault, or
// a problem of the machine or the setup.
//
// [Lives] follows the nodes during a run, and turns each unexpected exit into an [Exit]. [Rules] say whether an exit
// ends the run, and derive the findings from the exits and the logs.
package exits

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/cluster"
	"coup/systems"
)

// MaxStarts is the number of consecutive exits before serving after which a node is considered unable to start.
const MaxStarts = 3

// An Exit is an exit of a node that coup did not cause, together with the node's state at that time.
type Exit struct {
	cluster.Death
	at       time.Duration
	answered bool   // the process that exited had responded to a request
	early    bool   // the workload had not started
	repeats  int    // earlier exits of this node since the latest fault
	served   bool   // an earlier process of this node had served
	under    string // the fault that was active or had targeted this process; empty if none
	damaged  string // an earlier fault that modified the node's disk; empty if none
	skew     skew   // the clock fault that may explain it
	// skewing means that a clock fault was active or being injected. Its targets are not known until it is recorded.
	skewing bool
}

// EndsRun reports whether the last of a run's exits ends it. Otherwise the node is restarted, which is the only way to
// learn whether it can recover from its own data.
func (r Rules) EndsRun(all []Exit) bool {
	e := all[len(all)-1]
	found, _ := e.diagnose(r)
	switch {
	case e.Again != "", (e.skewing || e.skew.fault != "") && r.mayGuardClock(e):
		return false
	case found.Verdict == checker.Violation || killed(e.Death):
		return true
	case e.Told:
		return false
	case e.answered:
		return e.under == ""
	}
	return !e.served || FailedStarts(all, e.Node) >= MaxStarts
}

// IsSetup reports whether an exit was only the end of a step in the node's start script, such as a recovery that
// listens on the server's port for a moment. A process that served a request or crashed was no such step.
func (r Rules) IsSetup(e Exit) bool {
	found, _ := e.diagnose(r)
	return e.Setup && !e.answered && e.Killed == "" && found.Verdict != checker.Violation &&
		(e.Exit == cluster.UnknownExit || slices.Contains(requestedExits, e.Exit))
}

// FailedStarts counts a node's most recent consecutive exits before it responded to any request. Exits under a fault
// are not counted, because the fault may have kept the node from reaching its peers.
func FailedStarts(all []Exit, node string) (n int) {
	for _, e := range slices.Backward(all) {
		if e.Node == node && e.answered {
			break
		}
		if e.Node == node && e.under == "" {
			n++
		}
	}
	return n
}

// diagnose classifies the exit from its status and last log lines alone; see Rules.classify. denied reports whether the
// operating system denied the node a resource.
func (e Exit) diagnose(r Rules) (found checker.Reason, denied bool) {
	patterns := &r.Patterns
	if e.answered || e.served { // after a successful start, a missing file is the node's own fault
		patterns.Refused = slices.DeleteFunc(slices.Clone(patterns.Refused),
			func(words string) bool { return slices.Contains(systems.Missing, words) })
	}
	if e.Exit == cleanExit && e.Again == cluster.RestartedByParent { // a traceback is then the parent's
		patterns.Crashed = slices.DeleteFunc(slices.Clone(patterns.Crashed),
			func(words string) bool { return words == systems.Traceback })
	}
	return r.classify(e.Death, sinceLastStart(e.Log, r.Patterns))
}

// Finding returns one finding for all exits of a node, which must not be empty.
func (r Rules) Finding(all []Exit, l Lives) checker.Reason {
	answered, _ := l.last(all[0].Node, checker.Never)
	all = slices.Clone(all)
	for i := range all {
		all[i].skew = l.skewAt(all[i])
	}
	return r.worst(all, answered)
}

// worst returns one finding for all exits of a node: the most severe, and among equally severe ones the last. answered
// is the send time of the last request that the node responded to.
func (r Rules) worst(all []Exit, answered time.Duration) checker.Reason {
	var worst checker.Reason
	var since time.Duration
	for i, e := range all {
		back := i == len(all)-1 && answered > e.at || i < len(all)-1 && all[i+1].answered
		found, denied := e.diagnose(r)
		text := found.Text
		found.Verdict, found.Text = e.verdict(found, denied, back, e.defective(r.Patterns), FailedStarts(all[:i+1], e.Node))
		if i == 0 || e.answered || all[i-1].answered || e.repeats == 0 { // otherwise it continues a series of failed starts
			since = e.at
		}
		if found = r.underSkew(e, text, found); found.Verdict == checker.Violation {
			found.At = max(since, 0)
		}
		if i == 0 || checker.Compare(found.Verdict, worst.Verdict) <= 0 {
			worst = found
		}
	}
	if len(all) > 1 && worst.Verdict != checker.Pass {
		worst.Text += fmt.Sprintf(" It exited %d times by itself.", len(all))
	}
	return worst
}

// runtimeErrors are substrings of the messages with which a language runtime aborts a defective program.
var runtimeErrors = []string{"runtime error", "out of range", "out of bounds", "nil map", "assertion"}

// defective reports whether an exit shows a defect of the program even if the node never served: a crash signal, a
// broken invariant, or a panic of the language runtime. Uncaught exceptions and explicit panics do not, because
// programs also report a wrong setup that way.
func (e Exit) defective(patterns systems.ExitPatterns) bool {
	return crashed(e.Exit) || find(e.Log, patterns.Broken) != "" || slices.ContainsFunc(e.Log, func(line string) bool {
		return strings.HasPrefix(line, "fatal error: ") || strings.Contains(line, "panic") && mentions(line, runtimeErrors)
	})
}

// cleanExit is the status of a successful exit.
const cleanExit = "exit status 0"

// requestedExits lists the exit statuses of a server that its parent process stopped, for example to change its
// configuration or role.
var requestedExits = []string{cleanExit, "signal: terminated", "signal: interrupt", "exit status 143", "exit status 130"}

// maxParentRestarts is how many times a parent process may restart its server to change its role, after each fault or
// before the first.
const maxParentRestarts = 2

// verdict returns the verdict for an exit and a short explanation. found and denied are the results of e.diagnose, back
// reports whether the node served again afterwards, defective is the result of e.defective, and starts is the number of
// consecutive failed starts.
func (e Exit) verdict(found checker.Reason, denied, back, defective bool, starts int) (checker.Verdict, string) {
	text := strings.TrimSuffix(found.Text, ".") + "."
	if e.Again != "" {
		text += fmt.Sprintf(" It was restarted by %s.", e.Again)
	}
	requested := e.Again == cluster.RestartedByParent && slices.Contains(requestedExits, e.Exit) && e.Killed == ""
	switch {
	case found.Verdict == checker.Violation && (defective || back || e.answered || e.served || !e.early):
		// An exception at the first start is a setup error, such as a missing module, and says nothing about the system.
		return checker.Violation, text
	case e.Told:
		return checker.Pass, fmt.Sprintf("%s was asked to stop, but did not exit cleanly: %s.", e.Node, e.Exit)
	case back && requested:
		if e.repeats >= maxParentRestarts {
			return checker.Inconclusive, text + " No fault explains so many restarts."
		}
		return checker.Pass, fmt.Sprintf("The server on %s exited (%s) and was restarted by its own parent process, "+
			"which may have requested the exit.", e.Node, e.Exit)
	case !back && !e.answered && !e.served:
		return checker.Harness, text + " It never served a request: see its log in nodes/" + e.Node +
			" of the run directory."
	case killed(e.Death) || denied:
		if back {
			return checker.Inconclusive, text + " It served again later."
		}
		return checker.Harness, text
	case e.answered && e.under == "" && !requested: // the parent's new server may still be starting
		return checker.Violation, text + " It had been serving, and no fault was active."
	case back && e.under != "":
		return checker.Inconclusive, fmt.Sprintf("%s This happened during %s, and it served requests again later.", text, e.under)
	case back:
		return checker.Inconclusive, text + " It was restarted once more and then served requests."
	case e.damaged != "":
		return checker.Inconclusive, fmt.Sprintf("%s %s may have damaged its files earlier.", text, e.damaged)
	case starts >= MaxStarts:
		return checker.Violation, fmt.Sprintf("%s It cannot restart with its own data: %d consecutive starts failed.",
			text, starts)
	}
	return checker.Inconclusive, text + " The run ended before it served again."
}
