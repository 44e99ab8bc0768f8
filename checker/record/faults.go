package record

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/checker/internal/hist"
	"coup/history"
	"coup/history/membership"
)

// ActiveDuring returns the faults that were or may have been active within a span.
func ActiveDuring(faults []Fault, span Span) (found []Fault) {
	for i := range faults {
		if f := &faults[i]; f.Begun < span.To && f.Cleared > span.From && f.Attempt != Skipped {
			found = append(found, *f)
		}
	}
	return found
}

// ByAction returns the faults with each script replaced by its actions. A script excuses nothing by itself.
func ByAction(faults []Fault) (all []Fault) {
	for _, f := range faults {
		if f.Actions == nil {
			all = append(all, f)
		}
		all = append(all, f.Actions...)
	}
	return all
}

// Overlapping reports whether any two faults were active at the same time.
func Overlapping(faults []Fault) bool {
	return slices.ContainsFunc(faults, func(f Fault) bool {
		return f.Attempt != Skipped && len(ActiveDuring(faults, Span{f.Begun, f.Cleared})) > 1
	})
}

// A Link is a directed network path from one node to another.
type Link struct{ From, To string }

// KilledIdle reports whether f killed only nodes that had not served since an earlier fault of e killed them. Such a
// kill cannot lose anything that the earlier one did not. A node has served once it has responded, to a client or to a
// status request, and the cluster has acknowledged a change since then.
func (e Evidence) KilledIdle(f Fault) bool {
	for _, node := range f.Killed {
		restarted := time.Duration(-1)
		for _, earlier := range e.Faults {
			if earlier.To <= f.Begun && earlier.ID != f.ID && slices.Contains(earlier.Killed, node) {
				restarted = max(restarted, earlier.To)
			}
		}
		if restarted < 0 || e.served(node, Span{restarted, f.From}) {
			return false
		}
	}
	return len(f.Killed) > 0
}

// served reports whether a node responded within a span, and the cluster acknowledged a change then or later in it.
func (e Evidence) served(node string, within Span) bool {
	responded, changed := Never, time.Duration(-1)
	for _, o := range e.Observations {
		switch {
		case o.Node != node:
		case o.Time < within.From && o.Error != "":
			responded = Never
		case o.Error == "": // only changes are recorded, so a node that was never seen down counts as up
			responded = min(responded, max(o.Time, within.From))
		}
	}
	ops := hist.InvokedUntil(e.Ops, within.To)
	for i := len(ops) - 1; i >= 0 && responded > changed; i-- { // the latest ones usually decide
		op := &ops[i]
		if op.Outcome != history.OK || op.Return < within.From || op.Return > within.To {
			continue
		}
		if op.Node == node || op.Asked == node {
			responded = min(responded, op.Return)
		}
		if hist.IsChange(op) {
			changed = max(changed, op.Return)
		}
	}
	return responded <= changed
}

// IsChange reports whether an operation changes data if it succeeds.
func IsChange(op *history.Op) bool { return hist.IsChange(op) }

// Worked reports whether an operation shows that its node serves. A cas that found another value does.
func Worked(op *history.Op) bool { return hist.Worked(op) }

// A Plan describes the planned injections of one fault type.
type Plan struct {
	Fault       string `json:"fault"`
	Count       int    `json:"count"`        // number of planned injections
	KeepsQuorum bool   `json:"keeps_quorum"` // operations must keep succeeding while it is active
	// Joint is true if the fault must kill or partition a leader during a joint membership change.
	Joint bool `json:"joint,omitempty"`
	// Optional means that an adaptive schedule chose from this fault type but did not have to inject it. Count is 0.
	Optional bool `json:"optional,omitempty"`
	// MayBlock means that the fault stalls one disk and leaves a healthy majority, but that the cluster may wait for
	// that disk. KeepsQuorum is false.
	MayBlock bool `json:"may_block,omitempty"`
}

// An Attempt is the result of trying to inject a fault.
type Attempt string

// The results of an injection.
const (
	Installed     Attempt = "installed"     // verified to be active
	Skipped       Attempt = "skipped"       // nothing was done
	Indeterminate Attempt = "indeterminate" // something was done, but could not be verified
)

// A Healing is the result of trying to heal a fault.
type Healing string

// The results of healing.
const (
	Healed    Healing = "healed"     // verified to be gone
	NotHealed Healing = "not-healed" // still active, or not verified to be gone
	Unhealed  Healing = "unhealed"   // never attempted, because the run ended early
)

// A Fault records one injection, from the attempt to inject it until it is verified to be healed.
type Fault struct {
	ID      int
	Name    string
	Class   string // faults of the same class never overlap; empty if unknown
	Targets []string
	Of      string // the shard whose leader it targeted; empty if there is a single leader
	Attempt Attempt
	Healing Healing       // also Unhealed if nothing was injected
	Reason  string        // why it was skipped, is indeterminate or did not heal
	Breach  string        // forbidden behavior that a node showed during the fault; empty if none
	Joint   *JointChanges // nil if it makes no joint changes
	// Brief means that the schedule healed it without waiting for clients, so its window need not contain operations.
	Brief bool
	// Abandoned means that the run ended early, and did not wait for its injection or its healing.
	Abandoned bool
	// MayNotTakeEffect means that it is proven only if it wins a race, or if the program stops cleanly when asked to.
	MayNotTakeEffect bool
	// CrashHits are the crash points at which it stopped a node, including one during the recovery.
	CrashHits []CrashHit
	// TriggerKills are the nodes whose power it cut before From, perhaps several times, in order to reach a crash point.
	TriggerKills []string
	// RestartedFirst are those that it killed and restarted once before From, in order to hit their start.
	RestartedFirst []string

	// IntactUntil is a time by which a disk fault had not yet failed a call, or 0.
	IntactUntil time.Duration

	// Effect is what the fault declared that it may do.
	Effect Effect
	Custom bool // the system under test defines it
	// Routine means that it only runs a maintenance operation, which must not break requests or watches.
	Routine bool
	// Scripted means that a command of the user injects it, and Held that it lasts until coup runs another one.
	Scripted, Held bool

	// The following fields describe the fault's effect on the cluster while it is active. They err toward overstating
	// it.
	Down    []string // nodes that may be dead, paused, removed or faulty
	Cut     []Link   // links that are cut or degraded
	Voters  []string // the voters that it installed; nil if it does not change the membership
	Unclear bool     // the effect is unknown
	Halted  []string // nodes that the nemesis verified to be dead or paused from From to To
	Killed  []string // the nodes in Halted that were dead
	// Restarted holds the nodes that it killed and restarted while it was active.
	Restarted []string
	Severs    bool // the links in Cut dropped every packet from From to To

	// HealedVoters are the voters that were listed after its healing; nil if none were.
	HealedVoters []string
	// Isolation is when it isolated nodes in order to test a membership change. It is zero if it did not.
	Isolation Span
	// QuorumVoters were the voters in that period, and QuorumConnected the nodes that it did not isolate. Both are nil
	// unless QuorumProven is set.
	QuorumVoters, QuorumConnected []string
	// CutAtTimes holds the links besides Cut that it may have cut in one of its stages.
	CutAtTimes []Link
	// Blocked holds the periods in which it ran a maintenance operation that may block, each within its timeout.
	Blocked []Span
	// BlockedNodes holds the node of each of those periods.
	BlockedNodes []string
	// Maintenance holds its calls of a maintenance operation, in order.
	Maintenance []MaintenanceCall

	// QuorumProven means that the cluster served with a majority that only the changed membership has.
	QuorumProven bool
	// Connections means that it disturbed single connections. Links that it also cut are in Cut.
	Connections bool
	// Caught holds the links of those connections. One end may be "clients".
	Caught []Link

	// StepError is the error of a step that the fault performed while it was active, or empty if no step failed.
	StepError string
	// HungShutdown means that a node did not stop within its grace period. A stall of the machine cannot explain that,
	// because the node was killed before it could show that it was only late.
	HungShutdown bool

	// Did is what was done to the targets, such as "killed". It is set only if the fault's name implies a role, such as
	// leader, and it is unknown whether the targets had that role.
	Did    string
	Lost   string // the unsynced data that its targets lost; empty if unknown
	Missed string // what it did instead, if it hit the wrong role or its effect was not observable; else empty

	Begun   time.Duration // injection began
	From    time.Duration // it was verified to be active
	To      time.Duration // healing began; Never if it did not
	Cleared time.Duration // it was verified to be healed; Never if it was not

	// Membership holds the membership requests that it sent; nil if it records none.
	Membership *membership.History

	// Actions holds what the steps of a script did, each as a fault with the script's ID and name. It is nil for other
	// faults, and for a script whose end was not recorded.
	Actions []Fault
	// Parts holds the actions of a built-in script, in the same form. Only the fault as a whole excuses anything.
	Parts []Fault
	// Journal holds, in the same form, the kills, stops, pauses and partitions that nothing else describes.
	Journal []Fault
	// Action names what such an action did: a fault, such as "split", or a maintenance operation.
	Action string
	// SparesLeader is set for such an action if it, and all that overlap it, left a known leader alone.
	SparesLeader bool

	Clocks []Clock // clocks that it skewed, or may have skewed
}

// Title returns a short description of the fault and its targets. If it is unknown whether the targets had the role
// that the fault's name implies, Title describes what was done to them instead.
func (f Fault) Title() string {
	if f.Did != "" {
		return UnknownRole(f.Did, strings.Join(f.Targets, ", "))
	}
	title := strings.TrimSpace(f.Name + " " + strings.Join(f.Targets, " "))
	if f.Of != "" {
		title += " (" + f.Of + ")"
	}
	return title
}

// UnknownRole describes what a fault did to a node that may not have been the leader.
func UnknownRole(did, whom string) string {
	return did + " " + whom + "; whether it was the leader is unknown"
}

// A Clock describes a fault of one node's clock.
type Clock struct {
	Node string
	Rate float64       // seconds that it advances per real second; 1 is correct
	Jump time.Duration // size of its largest jump, in either direction
}

func (c Clock) String() string {
	var wrong []string
	if c.Rate != 1 {
		wrong = append(wrong, fmt.Sprintf("rate %.4g", c.Rate))
	}
	if c.Jump != 0 {
		wrong = append(wrong, fmt.Sprintf("jump %v", c.Jump))
	}
	return strings.Join(wrong, ", ")
}

// A CrashHit is a node that was stopped at a crash point.
type CrashHit struct {
	Node, Point string
	At          time.Duration // when the attempt began
	Repeat      string        // value of --faults that hits only this point; empty if the fault already does
	Others      bool          `json:",omitempty"` // the action hit other nodes too
	// ProcessOnly means that the node was killed without a power loss.
	ProcessOnly bool `json:",omitempty"`
}

// noticeTime is how long status requests may take to show that a node is down.
const noticeTime = time.Second

// ServedAt returns the time by which a node had served again after a restart at since, or Never. A node has served once
// it has completed an operation, or once it has responded to a status request and the cluster has then acknowledged a
// change.
func (e Evidence) ServedAt(node string, since time.Duration) time.Duration {
	responded := Never
	for _, o := range e.Observations {
		switch {
		case o.Node != node:
		case o.Error == "": // only changes are recorded, so a node that was never seen down counts as up
			responded = min(responded, max(o.Time, since))
		case o.Time <= since+noticeTime:
			responded = Never
		}
	}
	served := Never
	for i := range e.Ops {
		op := &e.Ops[i]
		if op.Outcome == history.OK && op.Invoke >= since &&
			(op.Node == node || op.Return >= responded && hist.IsChange(op)) {
			served = min(served, op.Return)
		}
	}
	return served
}

// Silent reports whether a node was known not to respond to status requests at some time within a span.
func (e Evidence) Silent(node string, within Span) (silent bool) {
	for _, o := range e.Observations {
		if o.Node == node && o.Time <= within.To && (o.Time <= within.From || !silent) {
			silent = o.Error != ""
		}
	}
	return silent
}

// A MaintenanceCall is one request for a maintenance operation.
type MaintenanceCall struct {
	Span
	Operation, Node string
	Succeeded       bool
	Error           string
	Retry           bool // it repeats a refused operation that had worked before, while the cluster served
	NoEffect        bool // it succeeded, but the operation had no visible effect at that time
}
