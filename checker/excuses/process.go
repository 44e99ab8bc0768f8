package excuses

import (
	"math"
	"slices"
	"time"

	"coup/checker/record"
	"coup/history"
	"coup/internal/faultspec"
)

// The IDs of the rules about processes.
const (
	PlannedExit    = "planned-exit"
	FirstStartExit = "first-start-exit"
	DiskErrorExit  = "disk-error-exit"
	AnnouncedExit  = "announced-exit"
	DeclaredExit   = "declared-exit"
	QuorumLossExit = "quorum-loss-exit"
	OutsideStop    = "outside-stop"
	ProbeRestart   = "probe-restart"
	UncleanStop    = "unclean-stop"
	ScriptStep     = "script-step"
	ParentRestart  = "parent-restart"
	ClockGuard     = "clock-guard"
	DiskErrorLog   = "disk-error-log"
)

// A Symptom is an exit or a matching log line, with what its status and log show.
type Symptom struct {
	record.Incident
	Crashed bool // a panic, an exception, a crash signal or a report of corrupt state
	// Fatal means a crash other than an ordinary exception, with which programs also report an unreachable peer.
	Fatal bool
	// Unsound means a segmentation fault, or a report of corrupt state that names no disk error.
	Unsound   bool
	Announced bool // its log ends with the message that Exit.Permit names
	Requested bool // the status is that of a server that was asked to stop
	Killed    bool // something other than coup killed it
	// BlamesQuorum means that its log ends with the message that the system declares for the loss of the quorum.
	BlamesQuorum bool
	// BlamesClock means that it gave its clock as the reason, and GuardsClock that it may have stopped on purpose.
	BlamesClock, GuardsClock bool
	Answered                 bool // the process had responded to a request
	Back                     bool // the node served again later
	Earlier                  int  // exits of the node since the latest fault
}

const (
	anyExit       = "*"              // cluster.AnyExit
	parentProcess = "its own parent" // cluster.RestartedByParent
	kubelet       = "the kubelet"
	// maxParentRestarts is how often a parent may restart its server to change its role, after each fault or before the
	// first.
	maxParentRestarts = 2
	// reactionTime is how long a node may take to exit for a reason that it names. Without one, it has silentReactionTime.
	reactionTime, silentReactionTime = 10 * time.Second, 3 * time.Second
	// probeTime allows for the failures of a probe, and for the grace period of its container.
	probeTime = 2 * time.Minute
	// maxDiskRecovery bounds the recovery from a disk fault of a node that is never seen to serve.
	maxDiskRecovery = 30 * time.Second
)

// processRules returns the rules that allow a node to exit or to log a crash.
func processRules() []Rule {
	const once = "It covers only that exit."
	const ifRefused = "If it only refuses writes, a segmentation fault is `inconclusive`, and so is a `broken` " +
		"message that names no disk error."
	exit := []Duty{StayUp}
	return []Rule{{
		ID: PlannedExit, Duties: exit, Until: once,
		When:   "A leader exits with the status for `--max-leadership`, can have led that long, and logged no crash.",
		Grants: eachExit(func(t *Timeline, i record.Incident) bool { return i.Exit.Planned && !t.tooEarly(i) }),
		Covers: orderly,
	}, {
		ID: FirstStartExit, Duties: exit, Until: once,
		When: "A node exits while coup crashes the first start or tries a membership change before the workload, " +
			"without a panic, a runtime error or a crash signal.",
		Grants: eachExit(func(t *Timeline, i record.Incident) bool {
			return i.Exit.Permit == anyExit && (t.Timeline.Load == 0 || i.At < t.Timeline.Load)
		}),
		Covers: func(s Symptom, _ record.Fault) bool { return !s.Fatal },
	}, {
		ID: DiskErrorExit, Duties: exit, Until: "The fault is healed.",
		When: "A fault fails the node's disk calls or modifies its files, and allows it to exit in any way. " +
			ifRefused,
		Grants: eachTarget(func(_ *Timeline, f record.Fault, _ string) (time.Duration, bool) {
			return f.Cleared, BreaksDisk(f.Effect)
		}),
		Covers: func(s Symptom, f record.Fault) bool {
			declared := f.Custom && f.Effect.Process == faultspec.ProcessMayExit
			return diskExplains(s, f) && (s.Exit.Permit == anyExit || s.Exit.Permit == "" && declared)
		},
	}, {
		ID: AnnouncedExit, Duties: exit, Until: "10 s after the fault is healed.",
		When: "A node exits with the message that a fault expects, such as that of a removed member, or refuses a " +
			"downgrade without crashing.",
		Grants: announcedExits,
		Covers: func(s Symptom, _ record.Fault) bool { return s.Announced || s.Exit.Permit == anyExit && !s.Crashed },
	}, {
		ID: DeclaredExit, Duties: exit, Until: "The fault is healed.",
		When: "The target of a custom fault exits without crashing, as the fault's `effect` declares.",
		Grants: eachTarget(func(_ *Timeline, f record.Fault, _ string) (time.Duration, bool) {
			return f.Cleared, f.Custom
		}),
		Covers: func(s Symptom, f record.Fault) bool {
			return !s.Crashed && s.Exit.Permit == "" && (f.Effect.Process == faultspec.ProcessMayExit ||
				f.Effect.Process == faultspec.ProcessKilled && (s.Killed || s.Requested))
		},
	}, {
		ID: QuorumLossExit, Duties: exit, Until: "10 s after the fault is healed.",
		When: "A fault may cut the node off from a quorum. It exits with the message in `quorum_loss_exit`, and " +
			"does not crash.",
		Grants: eachExit((*Timeline).MayLackQuorum),
		Covers: func(s Symptom, _ record.Fault) bool { return s.BlamesQuorum && !s.Crashed && !s.Killed },
	}, {
		ID: OutsideStop, Duties: exit, Until: once,
		When:   "Somebody else stops the node through its environment, and it logs no crash.",
		Grants: eachExit(func(_ *Timeline, i record.Incident) bool { return i.Exit.StoppedOutside && !FailedProbe(i) }),
		Covers: func(s Symptom, _ record.Fault) bool { return !s.Fatal },
	}, {
		ID: ProbeRestart, Duties: exit, Until: once,
		When: "The kubelet restarts the node for a failed probe within two minutes of a fault, and it logs no crash.",
		Grants: eachExit(func(t *Timeline, i record.Incident) bool {
			recent := record.Span{From: i.At - probeTime, To: i.At}
			return FailedProbe(i) && (len(record.ActiveDuring(t.Faults, recent)) > 0 || t.Limits.Continued && recent.From < 0)
		}),
		Covers: func(s Symptom, _ record.Fault) bool { return !s.Fatal },
	}, {
		ID: UncleanStop, Duties: exit, Until: once,
		When:   "coup asks the node to stop, and it exits with an error, but does not crash.",
		Grants: eachExit(func(_ *Timeline, i record.Incident) bool { return i.Exit.StopRequested }),
		Covers: orderly,
	}, {
		ID: ScriptStep, Duties: exit, Until: once,
		When: "A process listens on the node's port, serves no request and exits without an error. Its start script " +
			"goes on to another command.",
		Grants: eachExit(func(_ *Timeline, i record.Incident) bool { return i.Exit.ScriptWentOn }),
		Covers: func(s Symptom, _ record.Fault) bool {
			return !s.Crashed && !s.Answered && (s.Requested || s.Exit.Status == "exit code unknown")
		},
	}, {
		ID: ParentRestart, Duties: exit, Until: "It covers two exits after each fault, and two before the first.",
		When: "A server exits with code 0, SIGTERM or SIGINT. Its parent process restarts it within a minute, or " +
			"within the `ready` time if that is longer, and it serves again.",
		Grants: eachExit(func(_ *Timeline, i record.Incident) bool { return i.Exit.RestartedBy == parentProcess }),
		Covers: func(s Symptom, _ record.Fault) bool {
			return !s.Crashed && s.Requested && s.Back && s.Earlier < maxParentRestarts
		},
	}, {
		ID: ClockGuard, Duties: exit, Until: "10 s after the fault is healed.",
		When: "The node's clock is wrong by more than `max_clock_offset`. It exits with a message about its " +
			"clock that is no runtime error.",
		Grants: eachTarget(func(t *Timeline, f record.Fault, node string) (time.Duration, bool) {
			limit := t.Limits.ClockOffset
			return later(f.Cleared, reactionTime), limit > 0 && t.ClockOffset(f, node) > limit
		}),
		Covers: func(s Symptom, f record.Fault) bool {
			return s.GuardsClock && s.BlamesClock && FollowsSkew(s, f)
		},
	}, {
		ID: DiskErrorLog, Duties: []Duty{LogNoCrash},
		When:  "A fault fails the node's disk calls or modifies its files. " + ifRefused,
		Until: "The node serves after the fault is healed; at most 30 s or its declared start time after that.",
		Grants: eachTarget(func(t *Timeline, f record.Fault, node string) (time.Duration, bool) {
			limit := min(t.servedAfterDiskFault(f, node), later(f.Cleared, max(maxDiskRecovery, t.Limits.Start)))
			return min(t.RespondedAt(node, f.Cleared), limit), BreaksDisk(f.Effect)
		}),
		Covers: diskExplains,
	}}
}

// Excuse returns the first excuse that covers a symptom.
func (t *Timeline) Excuse(s Symptom) (record.Excuse, bool) {
	d := LogNoCrash
	if s.Kind == record.IncidentExit {
		d = StayUp
	}
	for _, x := range t.Excuses(d, s.Node, s.Span()) {
		var cause record.Fault
		if i := slices.IndexFunc(t.Faults, func(f record.Fault) bool {
			return f.ID == x.FaultID && f.Name == x.Fault && f.Begun == x.From
		}); i >= 0 {
			cause = t.Faults[i]
		}
		if t.rules[slices.IndexFunc(t.rules, func(r Rule) bool { return r.ID == x.Rule })].Covers(s, cause) {
			return x, true
		}
	}
	return record.Excuse{}, false
}

// servedAfterDiskFault returns when the history first shows that a node served after a fault had broken its disk. That
// can precede RespondedAt, because a response is recorded only after a whole round has ended.
func (t *Timeline) servedAfterDiskFault(f record.Fault, node string) time.Duration {
	at := record.Never
	if !BreaksDisk(f.Effect) {
		return at
	}
	for i := range t.Ops {
		if op := &t.Ops[i]; op.Outcome == history.OK && op.Node == node && op.Invoke >= f.Cleared {
			at = min(at, op.Return)
		}
	}
	return at
}

// Span returns when the symptom appeared. A log is searched whenever an excuse begins or ends, so the instants of the
// searches themselves are excluded.
func (s Symptom) Span() record.Span {
	if s.Kind == record.IncidentExit || s.At-s.Since < 2 {
		return record.Span{From: s.At, To: s.At}
	}
	return record.Span{From: s.Since + 1, To: s.At - 1}
}

// diskExplains reports whether a disk fault accounts for a symptom. A refused write damages neither files nor memory.
func diskExplains(s Symptom, f record.Fault) bool {
	if f.Effect.Files == faultspec.FilesFailedCall { // a node can see a full disk without a failed call
		return f.IntactUntil == 0 || s.At >= f.IntactUntil
	}
	return !s.Unsound || f.Effect.Files != faultspec.FilesRefused
}

// FailedProbe reports whether an exit is the kubelet's reaction to a failed probe.
func FailedProbe(i record.Incident) bool {
	return i.Exit.StoppedOutside && i.Exit.RestartedBy == kubelet
}

func orderly(s Symptom, _ record.Fault) bool { return !s.Crashed }

// eachExit grants the instant of each exit that qualifies.
func eachExit(qualifies func(*Timeline, record.Incident) bool) func(*Timeline) []record.Excuse {
	return func(t *Timeline) (all []record.Excuse) {
		for _, i := range t.Incidents {
			if i.Exit != nil && qualifies(t, i) {
				all = append(all, record.Excuse{Node: i.Node, Span: record.Span{From: i.At, To: i.At}})
			}
		}
		return all
	}
}

// eachTarget grants the targets of each fault the time from its injection to the one that until returns, if any.
func eachTarget(until func(*Timeline, record.Fault, string) (time.Duration, bool)) func(*Timeline) []record.Excuse {
	return func(t *Timeline) (all []record.Excuse) {
		for _, f := range t.Faults {
			for _, node := range f.Targets {
				if end, ok := until(t, f, node); ok && f.Attempt != record.Skipped {
					all = append(all, because(f, node, f.Begun, end))
				}
			}
		}
		return all
	}
}

// announcedExits grants the exits for which a fault has given a permit. A fault may also remove members that it
// does not list as its targets.
func announcedExits(t *Timeline) (all []record.Excuse) {
	for _, i := range slices.Backward(t.Incidents) { // if two excuses overlap, the later one applies
		if i.Exit == nil || i.Exit.Permit == "" {
			continue
		}
		active := record.ActiveDuring(t.Faults, record.Span{From: i.At - reactionTime, To: i.At + 1})
		slices.Reverse(active)
		if len(active) > 0 {
			targets := func(f record.Fault) bool { return slices.Contains(f.Targets, i.Node) }
			f := active[max(0, slices.IndexFunc(active, targets))]
			all = append(all, because(f, i.Node, f.Begun, later(f.Cleared, reactionTime)))
		}
	}
	return all
}

// tooEarly reports whether a process exited before it can have led for Limits.Leadership.
func (t *Timeline) tooEarly(i record.Incident) bool {
	since := i.Since
	if i.Exit.Followed != 0 {
		since = max(since, i.Exit.Followed)
	} else if since == 0 || since < 0 && t.Limits.Continued { // its start or its clock is unknown
		return false
	}
	skewed := slices.ContainsFunc(record.ActiveDuring(t.Faults, record.Span{From: since - reactionTime, To: i.At}),
		func(f record.Fault) bool { return clockError(f, i.Node) > 0 })
	return !skewed && i.At-since < t.Limits.Leadership*9/10
}

// RespondedAt returns when a node first responded after an exit or a healing at since, or record.Never.
func (t *Timeline) RespondedAt(node string, since time.Duration) time.Duration {
	for _, i := range t.Incidents {
		if i.Kind == record.IncidentServed && i.Node == node && i.Since >= since {
			return i.At
		}
	}
	return record.Never
}

// BreaksDisk reports whether a node may see disk errors or wrong data during a fault.
func BreaksDisk(e record.Effect) bool {
	return e.Files == faultspec.FilesRefused || e.Files == faultspec.FilesFailedCall || e.Files == faultspec.FilesModified
}

// clockError returns by how much a fault made a node's clock wrong. A wrong rate has no bound.
func clockError(f record.Fault, node string) time.Duration {
	i := slices.IndexFunc(f.Clocks, func(c record.Clock) bool { return c.Node == node })
	switch {
	case i < 0:
		return 0
	case f.Clocks[i].Rate != 1:
		return record.Never
	}
	return f.Clocks[i].Jump
}

// ClockOffset is like clockError, but bounds the effect of a wrong rate if the record allows that. Healing need not
// undo a drift, and a node may compare its clock with a peer's, so all drifts until then add up.
func (t *Timeline) ClockOffset(f record.Fault, node string) (offset time.Duration) {
	if bound := clockError(f, node); bound != record.Never || f.Cleared == record.Never || t.Limits.Continued {
		return bound
	}
	for _, other := range t.attempted() {
		for _, c := range other.Clocks {
			lasted := max(0, min(other.Cleared, f.Cleared)-other.Begun)
			offset = later(offset, time.Duration(math.Abs(c.Rate-1)*float64(lasted)))
			if lasted > 0 && other.Cleared >= f.Begun {
				offset = later(offset, c.Jump)
			}
		}
	}
	return offset
}

// FollowsSkew reports whether an exit may be a reaction to a fault of the node's clock. Healing is another jump.
func FollowsSkew(s Symptom, f record.Fault) bool {
	delay := silentReactionTime
	if s.BlamesClock {
		delay = reactionTime
	}
	return clockError(f, s.Node) > 0 && f.Begun <= s.At && s.At <= later(f.Cleared, delay)
}

// later adds a delay to a time that may be record.Never.
func later(at, delay time.Duration) time.Duration { return min(at, record.Never-delay) + delay }
