package checker

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"coup/checker/guarantee"
	"coup/checker/internal/hist"
	"coup/checker/model"
	"coup/checker/progress"
	"coup/checker/record"
	"coup/history"
	"coup/history/membership"
	"coup/internal/format"
)

// writtenSize returns the size in bytes of the value that a write or cas stores.
func writtenSize(v history.Value) int {
	switch v := v.(type) {
	case history.Int:
		return len(strconv.FormatInt(int64(v), 10))
	case history.Text:
		return len(v)
	case history.Pair:
		return writtenSize(history.Int(v[1]))
	case history.Change:
		return writtenSize(v.New)
	}
	return 0
}

// historyScope returns the part of the scope that follows from the history alone.
func (r *Report) historyScope() *record.Scope {
	s := &record.Scope{Keys: r.Linearizability.Keys, PorcupineKeys: r.Linearizability.Porcupine}
	s.PorcupineOps = r.Linearizability.PorcupineOps
	s.SuspectKeys = len(r.Linearizability.Suspect)
	s.LinearizableOps = r.Linearizability.Ops
	for _, key := range r.Linearizability.Suspect {
		s.LinearizableOps -= key.Ops
	}
	for _, op := range r.Stats.Ops {
		if op.OK > 0 {
			s.Operations = append(s.Operations, op.F)
		}
	}
	return s
}

// faultClasses are the classes whose absence a verdict points out. Each has the background faults that also cover it,
// and a test for its effect in a fault of another class: a crash point, for example, stops a process on a failing disk.
var faultClasses = []struct {
	name       string
	background []string
	shown      func(record.Fault) bool
}{
	{"network", []string{"messages", "eclipses"}, func(f record.Fault) bool { return len(f.Cut) > 0 }},
	{"process", []string{"crashes", "pauses"}, hitsProcess},
	{"disk", []string{"disk"}, func(f record.Fault) bool { return len(f.CrashHits) > 0 }},
	{"clock", []string{"clocks"}, func(f record.Fault) bool { return len(f.Clocks) > 0 }},
	{"membership", []string{"membership"}, func(record.Fault) bool { return false }},
}

// hitsProcess reports whether a fault has killed, paused or stopped a node.
func hitsProcess(f record.Fault) bool {
	stops := func(a record.Fault) bool { return a.Action == "terminate" && a.Attempt == record.Installed }
	return len(f.Halted)+len(f.Restarted) > 0 || slices.ContainsFunc(f.Actions, stops)
}

// testedClass returns the class that a fault tests by belonging to it, or "" if it lacks the effect of that class. A
// disturbed connection leaves every link intact, and a list of members is only what the client program says.
func testedClass(f record.Fault) string {
	if f.Class == "network" && f.Connections || f.Class == "membership" && !f.QuorumProven {
		return ""
	}
	return f.Class
}

// firstStart has the effects of a fault that hit a first start, which the checkers know only by its name.
var firstStart = record.Fault{Halted: []string{"a node"}, CrashHits: []record.CrashHit{{}}}

// runScope returns the scope of a run, apart from what individual checkers add.
func (r *Report) runScope(evidence record.Evidence, options Options) *record.Scope {
	s, known := r.historyScope(), evidence.Scope
	s.Operations = slices.DeleteFunc(s.Operations, func(f history.F) bool {
		return !slices.ContainsFunc(evidence.Ops, func(op history.Op) bool { return op.F == f && hist.HadEffect(&op) })
	})
	s.Leaders = countLeaders(evidence.Observations)
	s.MembershipChanges = countMembershipChanges(evidence.Faults)
	s.Forms = successfulForms(evidence.Ops)
	s.Background, s.Injected, s.Combinations = known.Background, slices.Clone(known.Injected), known.Combinations
	s.Snapshots = known.Snapshots
	s.SnapshotInstalled = known.SnapshotInstalled
	s.LogBounds = slices.ContainsFunc(evidence.Observations, func(o record.Observation) bool { return o.FirstIndex > 0 })
	for _, count := range r.Faults {
		s.Injections += count.Installed
		if slices.Contains(s.Injected, count.Fault) {
			continue // it hit a first start
		}
		if count.Installed > 0 {
			s.Injected = append(s.Injected, count.Fault)
		} else if len(count.Reasons) > 0 {
			record.AddSkipped(s, record.SkippedFault{Fault: count.Fault, Attempted: true,
				Reason: "planned, but not proven active: at " + count.Reasons[len(count.Reasons)-1]})
		} else if count.Planned == 0 {
			record.AddSkipped(s, record.SkippedFault{Fault: count.Fault, Reason: "not reached in the time available"})
		} else {
			record.AddSkipped(s, record.SkippedFault{Fault: count.Fault, Reason: "planned, but the run ended first"})
		}
	}
	for _, skipped := range known.Skipped {
		record.AddSkipped(s, skipped)
	}
	faults := progress.WithUntestedFaults(evidence, options.forProgress()).Faults
	for _, f := range faults {
		if f.Did != "" && f.Attempt == record.Installed && f.Missed == "" {
			record.AddUnknownRoles(s, f.Name, f.Targets)
			s.Note("The nodes do not report their roles. A fault for the leader is known to have hit it only if it hit " +
				"every node.")
		}
	}
	for _, class := range faultClasses {
		injected := func(f record.Fault) bool {
			return f.Attempt == record.Installed && f.Missed == "" && (testedClass(f) == class.name || class.shown(f))
		}
		if !slices.ContainsFunc(faults, injected) && len(record.Intersection(class.background, s.Background)) == 0 &&
			!(class.shown(firstStart) && len(known.Injected) > 0) {
			s.UntestedClasses = append(s.UntestedClasses, class.name)
		}
	}
	for _, f := range faults {
		switch {
		case f.Attempt != record.Installed || testedClass(f) == f.Class:
		case f.Class == "membership":
			s.Note("Some membership changes were confirmed only by the list of members. Their effect on the quorum was " +
				"not tested, so they do not count as a test of membership faults.")
		case slices.Contains(s.UntestedClasses, f.Class):
			s.Note("Faults that disturb only single connections do not count as a test of network faults.")
		}
	}
	for _, op := range evidence.Ops {
		if op.Outcome == history.OK && (op.F == history.Write || op.F == history.CAS) {
			record.AddValueSize(s, max(writtenSize(op.In), known.MinValueSize))
		}
	}
	record.AddValueSize(s, known.MaxValueSize)
	if options.Troubled {
		s.Note("Background faults were active throughout, so progress was required only after they had stopped.")
	}
	if options.Isolation != "" && options.Isolation != "strict-serializable" &&
		slices.Contains(s.Operations, history.Txn) {
		s.Note(fmt.Sprintf("Transactions were checked against %s, not strict serializability.", options.Isolation))
	}
	if guarantee.For(options.Consistency, model.Register).Weak() && !options.guarantee().Weak() {
		record.Warn(s, "The declared consistency applies only to registers and sets, so it did not weaken the checks "+
			"of this workload.")
	}
	if options.MaxGap > MaxGap {
		s.Note(fmt.Sprintf("The system declares a slow failover, so outages of up to %s were tolerated instead of %s.",
			format.Short(options.MaxGap), format.Short(MaxGap)))
	}
	if progress.RequestsWereRerouted(evidence, options.forProgress()) {
		record.Warn(s, "Values crossed a partition, so the client does not always use the node that coup chose. "+
			"Responses from isolated nodes may not have been tested.")
	}
	if lacksTokens(evidence.Ops) {
		s.Note(noteNoTokens)
	}
	s.Note(endpointNotes(evidence)...)
	if s.CrashImages = known.CrashImages; s.CrashImages != nil && s.CrashImages.WithData > 0 &&
		slices.Contains(s.Operations, history.ReadAt) {
		s.Note("On crash images, only current values were checked, and no old versions.")
	}
	record.CopyNotes(s, &known)
	record.AddExcuses(s, known.Excuses...)
	return s
}

// countLeaders counts the terms in which a node was seen to lead or, without terms, how often a node took that role.
func countLeaders(observations []record.Observation) (elected int) {
	terms := map[uint64]bool{}
	leads := map[string]bool{}
	for _, o := range observations {
		if o.Error != "" {
			continue
		}
		for _, led := range o.Reigns {
			terms[led.Term] = true
		}
		leader := o.Role == "leader"
		if leader && o.Term > 0 {
			terms[o.Term] = true
		} else if leader && !leads[o.Node] {
			elected++
		}
		leads[o.Node] = leader
	}
	return elected + len(terms)
}

// countMembershipChanges counts the effective requests, and one change for a fault or an action that records only
// its result.
func countMembershipChanges(faults []record.Fault) (changes int) {
	listed := func(f record.Fault) bool { return f.Attempt == record.Installed && f.Voters != nil }
	for _, f := range faults {
		count := 0
		for _, action := range f.Actions {
			if listed(action) {
				count++
			}
		}
		if f.Membership != nil {
			count = max(count, countEffectiveRequests(f.Membership))
		} else if f.Class == "membership" && listed(f) {
			count = max(count, 1)
		}
		changes += count
	}
	return changes
}

// countEffectiveRequests counts the acknowledged requests, except those that ask for what a member already is. A
// request with an unknown outcome, as that of a join always is, counts once a listing shows its effect.
func countEffectiveRequests(h *membership.History) (count int) {
	type goal struct {
		member string
		role   membership.Op
	}
	latest := map[string]membership.Op{}
	for _, voter := range h.Initial.Voters {
		latest[voter] = membership.Add
	}
	unknown := map[goal]membership.Request{}
	apply := func(g goal, r membership.Request) {
		if g.role != cmp.Or(latest[g.member], membership.Remove) && !r.Continued {
			count++
		}
		latest[g.member] = g.role
		delete(unknown, g)
	}
	for _, r := range h.Requests {
		switch g := (goal{r.Member, requestedRole(r.Op)}); {
		case r.Op.Changes() && r.Result == membership.OK:
			apply(g, r)
		case r.Op.Changes() && r.Result == membership.Unknown:
			unknown[g] = r
		case r.Listed != nil && r.Consistency != membership.Stale:
			for g, request := range unknown {
				if g.role == listedRole(*r.Listed, g.member) {
					apply(g, request)
				}
			}
		}
	}
	return count
}

// requestedRole returns Add for a change that makes a node a voter, AddLearner for a learner, and Remove for neither.
func requestedRole(op membership.Op) membership.Op {
	switch op {
	case membership.Promote, membership.Join:
		return membership.Add
	case membership.Demote:
		return membership.AddLearner
	}
	return op
}

// listedRole returns the role of a node in the terms of requestedRole.
func listedRole(c membership.Config, node string) membership.Op {
	switch {
	case slices.Contains(c.Voters, node):
		return membership.Add
	case c.Contains(node):
		return membership.AddLearner
	}
	return membership.Remove
}

// successfulForms returns the sorted forms of statements that were part of a successful operation.
func successfulForms(ops []history.Op) []string {
	forms := map[string]bool{}
	for i := range ops {
		if op := &ops[i]; op.Outcome == history.OK && op.Forms != "" {
			for form := range strings.SplitSeq(op.Forms, history.FormSeparator) {
				forms[format.Readable(form)] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(forms))
}

// markSkipped marks the most recent checker as skipped, unless it reported a problem.
func (r *Report) markSkipped() {
	if result := &r.Checkers[len(r.Checkers)-1]; result.Verdict == record.Pass {
		result.Skipped = true
		r.Scope.SkippedChecks = append(r.Scope.SkippedChecks, result.Name)
	}
}
