package judge

import (
	"fmt"
	"regexp"
	"strings"
	"syscall"
	"time"

	"coup/checker"
	"coup/checker/record"
)

// The checkers that report the failed checks of a simulator.
const (
	NameInvariants = "invariants"
	NameLiveness   = "liveness"
)

// SimulatorCheck returns the finding for a failed check of a simulator. The verdict is unavailable if the cluster made
// no progress, and violation otherwise.
func SimulatorCheck(check, text string, at time.Duration) record.Reason {
	r := record.Reason{
		Verdict: record.Violation, Checker: NameInvariants, Rule: check, At: at,
		Anomaly: &record.Anomaly{Kind: record.AnomalyInvariant, Rule: check, At: at},
		Text:    fmt.Sprintf("%s does not hold at %.3f s: %s.", check, at.Seconds(), strings.TrimSuffix(text, ".")),
	}
	switch {
	case strings.HasPrefix(check, "L"):
		r.Checker = NameLiveness
		if check == "L1" || check == "L2" {
			r.Verdict = record.Unavailable
		}
	case !strings.HasPrefix(check, "I") && check != "stale" && check != "orders" && check != "space":
		r.Checker = checker.NameProcesses
	}
	return r
}

// A TestExit describes a test program that exited before its simulated run was complete.
type TestExit struct {
	Output, Status string
	TimedOut       bool // it was ended after Limit
	Limit          time.Duration
	Exact          bool // it was built with the patched runtime
}

// Reason returns a violation if a node crashed, and otherwise a harness error.
func (e TestExit) Reason() record.Reason {
	r := record.Reason{Verdict: record.Harness, Checker: checker.NameProcesses}
	lines := strings.Split(strings.TrimSpace(e.Output), "\n")
	r.Details = lines[max(0, len(lines)-40):]
	crash := crashLine.FindStringIndex(e.Output)
	if crash != nil {
		lines = strings.Split(strings.TrimSpace(e.Output[crash[0]:]), "\n")
		r.Details = lines[:min(len(lines), 40)]
	}
	switch {
	case e.TimedOut:
		r.Text = fmt.Sprintf("The run did not end within %v, probably because a goroutine never blocks.", e.Limit)
		r.Details = strings.Split(strings.TrimSpace(runningGoroutine.FindString(e.Output)), "\n")
	case crash == nil:
		r.Text = fmt.Sprintf("The test exited during the run (%v). A node must call Host.Fail instead of os.Exit or "+
			"log.Fatal.", e.Status)
	case strings.Contains(lines[0], "couptest.Simulate:") || strings.Contains(lines[0], "test timed out"):
		r.Text = "The run is stuck: " + lines[0]
	case e.Exact && strings.HasPrefix(lines[0], "panic: "):
		// The patched runtime turns the panic of a node into an exit of that node.
		r.Text = "A goroutine that belongs to no node crashed the test: " + lines[0]
	case strings.Contains(lines[0], syscall.EIO.Error()) || strings.Contains(lines[0], syscall.ENOSPC.Error()):
		r.Text = "A node panicked after a disk fault and ended the whole test. It must call Host.Fail instead: " + lines[0]
	default:
		r.Verdict, r.Text = record.Violation, "A node crashed: "+lines[0]
		r.Anomaly = &record.Anomaly{Kind: record.AnomalyExit, Crash: &record.Crash{Line: lines[0]}, Wording: r.Text}
	}
	return r
}

// runningGoroutine matches the stack of the simulated goroutine that was running when the test got SIGQUIT.
var runningGoroutine = regexp.MustCompile(`(?m)^goroutine .*synctest bubble.*:\n(?:.+\n)+`)

// crashLine matches the line with which the Go runtime explains a crash.
var crashLine = regexp.MustCompile(`(?m)^(panic: |fatal error: ).*$`)
