package terminal

import (
	"fmt"
	"time"

	"coup/checker"
	"coup/internal/campaign/search"
	"coup/internal/format"
	"coup/internal/judge/failure"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
)

// BeforeControl prints a verdict, and announces the control that follows it unless its length is 0.
func (t *Terminal) BeforeControl(length time.Duration, printVerdict func()) {
	t.controlPending = length > 0
	printVerdict()
	if t.controlPending {
		t.Printf("\n")
		t.Wrapf("A control now runs for %s without faults, for known-failure entries. Ctrl-C skips it.",
			format.Short(length))
	}
}

// AfterControl prints the result of a run's control, if one was announced, and the advice that has waited for it.
func (t *Terminal) AfterControl(c runner.Conclusion) {
	if !t.controlPending {
		return
	}
	failures := c.Report.DistinctFailures
	t.endControl(failures)
	if t.Brief {
		t.entryHint(c.Dir, failures)
	} else {
		t.Entries(failures, rundir.KnownFailures(c.Dir), true)
	}
}

// AfterControlOfSearch is like AfterControl.
func (t *Terminal) AfterControlOfSearch(r search.Result) {
	if r.Single() {
		t.AfterControl(r.Conclusion)
	} else if t.controlPending {
		t.endControl(r.Report.DistinctFailures)
		t.entryAdvice(r.Occurrences(), r.Known)
		t.entriesFile(r)
	}
}

func (t *Terminal) endControl(failures []checker.Failure) {
	t.controlPending = false
	for i, f := range failures {
		name := "the failure"
		if len(failures) > 1 {
			name = fmt.Sprint("failure ", i+1)
		}
		switch {
		case f.NeedsNoFault:
			t.Printf("  control %s also occurred without faults, so ignore its suspects\n", name)
		case f.Controlled:
			t.Printf("  control %s did not occur without faults\n", name)
		case failure.AwaitsControl(f):
			t.Printf("  control it is undecided whether %s needs a fault\n", name)
		}
	}
}
