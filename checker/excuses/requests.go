package excuses

import (
	"cmp"
	"slices"
	"time"

	"coup/checker/record"
	"coup/checker/requests"
	"coup/history"
	"coup/internal/faultspec"
	"coup/internal/format"
)

// The duties toward single requests.
const (
	Accept              Duty = "accept a request or its repetition"
	AvoidInternalErrors Duty = "avoid internal errors"
)

const (
	ruleExpected = "expected-error"
	ruleDamage   = "detected-damage"
	ruleAudit    = "audit-beside-maintenance"
)

// requestRules returns the rules that excuse only single requests.
func requestRules() []Rule {
	return []Rule{{
		ID: "not-serving", Duties: []Duty{Accept}, // see requests.Ledger
		When: "The node has acknowledged no change since the last fault or for " + format.Short(requests.ServingTime) +
			", like a follower. The same holds for reads. The limits on outages apply instead.",
		Until: "It acknowledges one.",
	}, {
		ID: "resuming", Duties: []Duty{AvoidInternalErrors}, Grants: resumingNodes,
		When: "A fault other than maintenance under load is healed.",
		Until: "The node has acknowledged a change since then and since the last election, or the cluster has " +
			"[recovered](#recovery).",
	}, {
		ID: "outside-disturbance", Duties: []Duty{AvoidInternalErrors}, Grants: outsideDisturbances,
		When: "Under `outside-faults`, a node changes its status, a request has an unknown outcome without an internal " +
			"error, or all writes fail for " + format.Short(shortestOutage) + ".",
		Until: "It covers " + format.Short(disturbanceMargin) + " before and after that.",
	}, {
		ID: ruleAudit, Duties: []Duty{AvoidInternalErrors}, // see InternalError
		When:  "An SQL audit overlaps a schema change, which may drop an index that the audit has just listed.",
		Until: "The audit ends. A later one must succeed.",
	}, {
		ID: ruleDamage, Duties: []Duty{AvoidInternalErrors}, // see InternalError
		When:  "An error reports damaged data after a fault has modified files.",
		Until: "The request ends. It counts as a refusal.",
	}, {
		ID: ruleExpected, Duties: []Duty{AvoidInternalErrors}, // see InternalError
		When:  "A request gets an error that the system declares in `expected_errors`.",
		Until: "The request ends. It counts as a refusal.",
	}}
}

// InternalError returns the excuse for an internal error of a request that was in progress during a span.
func (t *Timeline) InternalError(op *history.Op, during record.Span, expected []string) (_ record.Excuse, ok bool) {
	if all := t.Excuses(AvoidInternalErrors, op.Asked, during); len(all) > 0 {
		return all[0], true
	}
	if active := record.ActiveDuring(t.Faults, during); len(active) > 0 && requests.IsAudit(op) {
		x := because(active[0], op.Asked, during.From, during.To)
		x.Rule = ruleAudit
		return x, true
	}
	for _, f := range record.ActiveDuring(t.Faults, record.Span{To: during.To}) {
		if f.Effect.Files == faultspec.FilesModified && requests.OnlyReportsDamage(op.Error) {
			x := because(f, op.Asked, f.Begun, t.end)
			x.Rule = ruleDamage
			return x, true
		}
	}
	return record.Excuse{Rule: ruleExpected, Node: op.Asked, Span: record.Span{To: t.end}},
		requests.IsExpected(op.Error, expected)
}

// whileActive returns the span of the faults that are routine maintenance, or of the others.
func whileActive(routine bool) func(*Timeline, record.Fault) record.Span {
	return func(_ *Timeline, f record.Fault) record.Span {
		if f.Routine != routine {
			return record.Span{}
		}
		return record.Span{From: f.Begun, To: f.Cleared}
	}
}

func resumingNodes(t *Timeline) (all []record.Excuse) {
	for _, f := range t.attempted() {
		if f.Routine || f.Cleared == record.Never {
			continue
		}
		recovered := t.RecoveredAt(f)
		since := max(f.Cleared, t.lastElection(recovered))
		all = append(all, because(f, "", f.Cleared, since))
		first, _ := slices.BinarySearchFunc(t.Ops, since,
			func(op history.Op, at time.Duration) int { return cmp.Compare(op.Invoke, at) })
		position := map[string]int{} // in all, by node
		for i := first; i < len(t.Ops) && t.Ops[i].Invoke < recovered; i++ {
			op := &t.Ops[i]
			if _, has := position[op.Asked]; !has {
				position[op.Asked], all = len(all), append(all, because(f, op.Asked, since, recovered))
			}
			if x := &all[position[op.Asked]]; op.Outcome == history.OK && requests.Changes(op) {
				x.To = min(x.To, op.Return)
			}
		}
	}
	return all
}

// lastElection returns when a node last reported a new term or role before a time, or 0.
func (t *Timeline) lastElection(before time.Duration) (at time.Duration) {
	last := map[string]record.Observation{}
	for _, o := range t.Observations {
		if o.Error != "" || o.Time > before {
			continue
		}
		if was := last[o.Node]; was.Term != o.Term || was.Role != o.Role {
			at, last[o.Node] = max(at, o.Time), o
		}
	}
	return at
}
