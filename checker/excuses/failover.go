package excuses

import (
	"slices"
	"time"

	"coup/checker/record"
	"coup/history"
)

// FailOver is the duty to keep an outage that clients measure within the declared failover time, from its beginning.
const FailOver Duty = "end a measured outage within the failover time"

// failoverRules returns the rules that take time out of a measured outage.
func failoverRules() []Rule {
	return []Rule{{
		ID: "held-fault", Duties: []Duty{FailOver}, Grants: perFault(heldFault),
		When: "On endpoints, the last write succeeds during a proven fault that has an `end` command and may stop the " +
			"system.",
		Until: "coup starts that command.",
	}, {
		ID: "more-than-failover", Duties: []Duty{FailOver},
		When: "A fault is injected that may need more than a failover. That excludes a kill or pause that leaves " +
			"a quorum, a custom fault on endpoints, and one that has no `end` and restarts no node.",
		Until: "The cluster has [recovered](#recovery).",
		Grants: perFault(func(t *Timeline, f record.Fault) record.Span {
			switch {
			case !t.NeedsOnlyFailover(f):
				return record.Span{From: f.Begun, To: t.RecoveredAt(f)}
			case !f.Scripted: // the node's return may disturb the cluster again
				return record.Span{From: f.To, To: t.RecoveredAt(f)}
			}
			return record.Span{}
		}),
	}}
}

// NeedsOnlyFailover reports whether the declared failover time limits the outage that a fault causes. It does not
// matter how long the command of a custom fault takes, because that may wait for the system.
func (t *Timeline) NeedsOnlyFailover(f record.Fault) bool {
	if f.Scripted {
		return len(t.Endpoints) > 0 || !f.Held && !slices.ContainsFunc(t.Limits.Members,
			func(node string) bool { return t.Limits.Start > 0 && t.restarts(f, node) })
	}
	return len(f.Halted) > 0 && len(f.Cut)+len(f.CrashHits)+len(f.Blocked) == 0 && f.Voters == nil &&
		!BreaksDisk(f.Effect) && t.KeepsQuorum(f) &&
		Serving(t.Limits.Members, record.ActiveDuring(t.Faults, record.Span{From: f.Begun, To: f.Cleared})) != nil
}

// heldFault returns the time for which the system may have waited for coup. An outage that ended earlier did not.
func heldFault(t *Timeline, f record.Fault) record.Span {
	if !f.Held || len(t.Endpoints) == 0 || t.KeepsQuorum(f) {
		return record.Span{}
	}
	held := record.Span{From: f.From, To: f.To}
	for i := range t.Ops {
		if op := &t.Ops[i]; op.Outcome == history.OK && op.Return < f.To && record.IsChange(op) {
			held.From = max(held.From, op.Return)
		}
	}
	return held
}

// Survivors returns the other members if a fault has halted or isolated exactly one, and nil otherwise. They must serve
// every key from [FailedOverAt] on. The loss of two may leave a shard without its quorum.
func Survivors(members []string, f record.Fault) []string {
	serving := Serving(members, []record.Fault{f})
	isolated := f.Severs && len(f.Cut) >= 2*len(serving)
	if len(serving) != len(members)-1 || len(f.Halted) == 0 && !isolated {
		return nil
	}
	return serving
}

// FailedOverAt returns when the cluster must have adapted to the loss of a node, given its declared failover time.
func FailedOverAt(f record.Fault, failover time.Duration) time.Duration {
	return later(f.From, ResumeTime+NoticeTime+failover)
}
