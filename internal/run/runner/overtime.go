package runner

import (
	"cmp"
	"time"
)

// finalGrace is how long after its duration a run that has failed may still spend on healing and on its final checks.
// They may show further failures, but cannot change the verdict.
const finalGrace = 7 * time.Second

// limitOvertime makes a known violation end the run soon after the workload's duration, even if the run does not stop
// at violations. Nobody waits for a run in virtual time, and a soak decides for itself.
func (l *loop) limitOvertime() {
	_, simulated := l.world.(Simulation)
	if !simulated && l.options.Environment != simulatedEnvironment && l.earlier == nil {
		l.live.cutoff = l.left + finalGrace
	}
}

// failure returns the violation that is known so far, as a clause, or "".
func (c *liveCheck) failure() string { return cmp.Or(c.found, c.crash) }

// forgoesOvertime reports whether the run has failed, so that further faults would only delay its verdict.
func (c *liveCheck) forgoesOvertime() bool { return c.cutoff > 0 && c.failure() != "" }

// enforceCutoff stops a run that has failed, once its time is over.
func (c *liveCheck) enforceCutoff(now time.Duration) {
	if c.forgoesOvertime() && now >= c.cutoff {
		c.report(c.failure())
		c.stops = true
	}
}

// overtimePurpose returns what the workload goes on for after its duration, or "" if it does not.
func (l *loop) overtimePurpose(now time.Duration) string {
	if l.left == 0 || now <= l.left || !l.injector.begun || l.broken() {
		return ""
	}
	for _, lane := range l.injector.lanes {
		switch {
		case lane.Idle():
		case lane.Active != nil && lane.Active.Install.Start <= l.left:
			return "to finish " + lane.fault
		default:
			return "to test " + lane.fault
		}
	}
	if l.probe.wait != nil {
		return "for the cluster to recover"
	}
	return "for untested faults"
}
