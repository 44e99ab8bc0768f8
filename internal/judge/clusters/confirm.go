package clusters

import (
	"fmt"
	"slices"

	"coup/checker"
	"coup/checker/doubt"
	"coup/checker/record"
	"coup/cluster/outside"
	"coup/internal/format"
	"coup/internal/judge/failure"
)

// A Standing is the bearing of a cluster on its run.
type Standing int

// The standings.
const (
	Counts    Standing = iota
	Open               // coup may have caused its failure, which makes the run inconclusive
	Dismissed          // coup has caused its failure
	Unneeded           // it shows no failure, and adds nothing to the scope
)

// Label returns the word for a failure that does not count, and "" for any other standing.
func (s Standing) Label() string {
	return map[Standing]string{Open: "unconfirmed", Dismissed: "ruled out"}[s]
}

// A Ruling is the standing of a cluster, with its grounds.
type Ruling struct {
	Standing Standing
	Why      string // a clause; empty if it counts
}

const (
	// passesToDismiss is how many confirmations must pass. One that tests too little leaves room for one more.
	passesToDismiss  = 2
	maxConfirmations = passesToDismiss + 1
)

// Rule decides whether a cluster counts. A failure that is in doubt counts once it recurs in a confirmation. It is
// dismissed if confirmations pass, and its confinement or its smaller size explains it.
func (r Run) Rule(c Cluster) Ruling {
	doubt, passes := r.doubt(c), r.passes(c)
	switch {
	case c.Role == Control:
		return Ruling{Unneeded, "it was a control without faults"}
	case c.Role == Confined:
		return r.ruleConfined(c)
	case c.Role != Planned && len(c.adverse()) == 0 && c.Report.Verdict != record.Pass:
		return Ruling{Unneeded, "it tested too little"}
	case r.mayHaveInherited(c):
		return Ruling{Open, outside.Describe(r.inherited(c)) + ", and with the files that earlier clusters have left " +
			"there, a cluster without faults fails in the same way"}
	case doubt == "" || r.recurs(c):
		return Ruling{}
	case r.controlFailed(c):
		return Ruling{Open, doubt + ", and a cluster without faults did not pass with the files that are there now"}
	case passes >= passesToDismiss && r.explained(c):
		return Ruling{Dismissed, fmt.Sprintf("%s, and its faults passed %d times in a full-size cluster that ran alone",
			doubt, passes)}
	case len(r.confirmations(c)) == 0:
		return Ruling{Open, doubt + ", and its faults were not replayed"}
	}
	return Ruling{Open, doubt + ", and the failure did not recur in a full-size cluster that ran alone"}
}

// doubt returns why coup may have caused what went wrong in a cluster, as a clause, or "". Neither fewer nodes nor a
// slow machine can make a correct system return wrong data, or crash once it has served.
func (r Run) doubt(c Cluster) string {
	adverse := c.adverse()
	violated := slices.ContainsFunc(adverse, func(r record.Reason) bool { return r.Verdict == record.Violation })
	// A stall has already excused the outage of a planned cluster, which it would have shown by itself.
	slow := c.Role == Additional || c.Report.Verdict == record.Inconclusive &&
		slices.ContainsFunc(adverse, func(r record.Reason) bool { return r.Checker == checker.NameAvailability })
	switch {
	case len(adverse) == 0, c.Confirms > 0, r.KeepGoing && c.failed() && !c.hasNewFailure():
		return ""
	case c.Role == Planned && !slices.ContainsFunc(adverse, func(r record.Reason) bool { return !isAboutPlan(r) }):
		return ""
	case len(c.Outside) > 0:
		return outside.Describe(c.Outside)
	case c.Smaller && (!violated && !c.hasOutageDespiteQuorum() || c.neverServed()):
		return "it had only " + format.Of(c.Nodes, "node")
	case c.Starved && !violated && slow:
		return "the machine was overloaded"
	case c.Report.Verdict == record.Inconclusive && slices.ContainsFunc(adverse, followsStarvation):
		return "its nodes were starved of CPU"
	}
	return ""
}

// hasOutageDespiteQuorum reports whether only outages went wrong, in a cluster that has shown that it can spare a node.
// A membership change may still need more nodes, to keep a number of replicas.
func (c Cluster) hasOutageDespiteQuorum() bool {
	outages := []record.AnomalyKind{record.AnomalyOutage, record.AnomalyNodeOutage, record.AnomalyNotSettled}
	isOther := func(r record.Reason) bool {
		if r.Anomaly == nil {
			return !c.mayLackQuorum(r)
		}
		return !slices.Contains(outages, r.Anomaly.Kind)
	}
	return c.Tolerant && c.Report.Verdict == record.Unavailable && !slices.ContainsFunc(c.adverse(), isOther)
}

func followsStarvation(r record.Reason) bool { return r.Doubt == doubt.Starved }

func (c Cluster) neverServed() bool { return c.Report.Stats.OK == 0 }

func (c Cluster) mayLackQuorum(r record.Reason) bool {
	switch a := r.Anomaly; {
	case a == nil:
		return isAboutPlan(r) || r.Checker == checker.NameAvailability && (r.More > 0 || r.Verdict == record.Inconclusive)
	case a.Kind == record.AnomalyOutage:
		return max(c.LastRead, c.LastChange) > max(a.Since, r.At)
	case a.Kind == record.AnomalyOperationOutage:
		return c.LastChange > max(a.Since, r.At)
	}
	return false
}

func (r Run) confirmations(of Cluster) []Cluster { return r.replays(of, Confirmation) }

// replays returns the replays of a cluster. Those that never served had no faults, and so share theirs.
func (r Run) replays(of Cluster, role Role) []Cluster {
	return slices.DeleteFunc(slices.Clone(r.Clusters), func(c Cluster) bool {
		return c.Role != role || c.Confirms != of.Number && !(of.neverServed() &&
			slices.ContainsFunc(r.Clusters, func(o Cluster) bool { return o.Number == c.Confirms && o.neverServed() }))
	})
}

func (r Run) passes(of Cluster) int {
	return len(slices.DeleteFunc(r.confirmations(of), func(c Cluster) bool { return c.Report.Verdict != record.Pass }))
}

// recurs reports whether a confirmation has shown the failure of a cluster, which must have an adverse reason.
func (r Run) recurs(of Cluster) bool {
	if all := failure.BySeverity(of.Report.DistinctFailures); len(all) > 0 {
		want := all[max(0, slices.IndexFunc(all, isNew))]
		return slices.ContainsFunc(r.Clusters, func(c Cluster) bool { return c.Role == Confirmation && c.shows(want) })
	}
	want := of.adverse()[0]
	return slices.ContainsFunc(r.confirmations(of), func(c Cluster) bool {
		return slices.ContainsFunc(c.adverse(), func(again record.Reason) bool {
			return again.Verdict == want.Verdict && again.Checker == want.Checker
		})
	})
}

// controlFailed reports whether a cluster cannot be confirmed, because a new one would inherit harmful files.
func (r Run) controlFailed(of Cluster) bool {
	return len(of.Outside) > 0 &&
		slices.ContainsFunc(r.Clusters, func(c Cluster) bool { return c.Role == Control && len(c.adverse()) > 0 })
}

// Decided reports whether a new failure has decided the run. A known one has not: another cluster may find a new one.
func (r Run) Decided() bool {
	return !r.KeepGoing && slices.ContainsFunc(r.counted(), Cluster.hasNewFailure)
}

// Pending returns the number of the next cluster that needs a replay or a control, and the role of that. The
// number is 0 if there is none.
func (r Run) Pending() (number int, need Role) {
	for _, c := range r.Clusters {
		done, most := r.confirmations(c), maxConfirmations
		if !r.mayBeExplained(c) && !c.failed() {
			most = 1 // no number of passes would change the verdict
		}
		switch {
		case len(r.inherited(c)) > 0: // a replay would inherit the same files
			if !r.hasControl() {
				return c.Number, Control
			}
		case c.Confirms > 0, r.Rule(c).Standing != Open, r.Decided(), r.controlFailed(c), len(done) >= most:
		case slices.ContainsFunc(done, func(c Cluster) bool { return len(c.adverse()) > 0 }): // that counts by itself
		case r.mayBeExplained(c) && !r.explained(c):
			return c.Number, Confined // first, because the others may create the files that it lacked
		case len(c.Outside) > 0 && !r.hasControl():
			return c.Number, Control
		default:
			return c.Number, Confirmation
		}
	}
	return 0, Planned
}

// Explain returns sentences about a cluster that is open or dismissed, and "" for any other.
func (r Run) Explain(c Cluster) string {
	ruling := r.Rule(c)
	state := ruling.Standing.Label()
	if state == "" {
		return ""
	}
	symptom := c.adverse()[0].Text
	if all := failure.BySeverity(c.Report.DistinctFailures); len(all) > 0 {
		symptom = all[0].Title + "."
	}
	text := fmt.Sprintf("The failure of cluster %d is %s: %s. It was: %s", c.Number, state, ruling.Why, symptom)
	if len(c.Outside) > 0 {
		return text + " Move those files into {data}, or use --workers 1."
	} else if r.mayHaveInherited(c) {
		return text + " Move those files into {data}."
	} else if c.Smaller {
		return text + fmt.Sprintf(" To test that size, use --nodes %d.", c.Nodes)
	}
	return text
}
