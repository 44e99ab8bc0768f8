package runner

import (
	"slices"
	"time"

	"coup/nemesis"
	"coup/workload"
)

// loadShape records how the adaptive schedule has changed the workload for the active fault.
type loadShape struct {
	burst      bool          // see workload.BurstBegan
	lull       bool          // see workload.LullBegan
	focusUntil time.Duration // when the focus ends at the latest; 0 if there is none; see workload.FocusBegan
}

// focusedFaults partition the leader in order to leave uncommitted entries in its log.
var focusedFaults = []string{"kill-isolated-leader", "deposed-candidate"}

// logDamagingFaults may leave damage in a node's log that only its next restart reveals. Clients slow down until that
// restart, because a snapshot would replace the damaged log.
var logDamagingFaults = []string{"torn-write", "fail-fsync"}

const (
	// focusFailovers limits a focus, as a multiple of the failover time. A cluster that is slow to recover then gets the
	// usual load, so the availability checker does not blame it for operations that went only to a partitioned node.
	focusFailovers = 4
	// focusAfterHealing is how long a focus outlasts its fault. The former leader then rejoins, and is read, before new
	// entries have buried the conflict between its log and its successor's.
	focusAfterHealing = 400 * time.Millisecond
)

// injecting is called just before the scheduler injects a fault. Clients write in a burst while a node is meant to fall
// behind, and while a crash point is awaited, because both depend on how often the system compacts its log. A fault
// that is held until every type of operation has succeeded gets no burst, because a burst has almost no reads.
func (a *adaptive) injecting(p nemesis.Planned) {
	if a == nil {
		return
	}
	a.setBurst(p.Brief && (p.Fault == "kill-node" && p.Follows == 0 || p.Fault == nemesis.CrashPointSearch))
	a.setLull(p.Brief && slices.Contains(logDamagingFaults, p.Fault))
	a.limitFocus(workload.Never)
	if p.Brief && slices.Contains(focusedFaults, p.Fault) {
		a.load.focusUntil = a.loop.world.Now() + focusFailovers*a.failover
		a.loop.notify(workload.FocusBegan)
	}
}

// healing is called just before the scheduler heals a fault.
func (a *adaptive) healing() {
	if a != nil {
		a.setBurst(false)
	}
}

// limitFocus ends a focus whose time is over.
func (a *adaptive) limitFocus(now time.Duration) {
	if a.load.focusUntil != 0 && now >= a.load.focusUntil {
		a.load.focusUntil = 0
		a.loop.notify(workload.FocusEnded)
	}
}

func (a *adaptive) setBurst(on bool) {
	a.setRate(&a.load.burst, on, workload.BurstBegan, workload.BurstEnded)
}

func (a *adaptive) setLull(on bool) {
	a.setRate(&a.load.lull, on, workload.LullBegan, workload.LullEnded)
}

// setRate begins or ends a change of the rate, unless the user has chosen the rate.
func (a *adaptive) setRate(active *bool, on bool, began, ended workload.NoticeKind) {
	if on = on && a.loop.options.Bursts; on == *active {
		return
	}
	if *active = on; on {
		a.loop.notify(began)
	} else {
		a.loop.notify(ended)
	}
}
