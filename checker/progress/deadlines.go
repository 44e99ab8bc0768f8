package progress

import (
	"fmt"
	"slices"
	"time"

	"coup/checker/doubt"
	"coup/checker/excuses"
	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/checker/requests"
	"coup/history"
)

// The goals for which a run waits with a deadline; see [record.IncidentDeadline]. They are stored, so their values
// never change.
const (
	GoalLeader       = "leader"        // all nodes follow a leader
	GoalResponses    = "responses"     // all nodes respond, if they report no leader
	GoalWarmUp       = "warm-up"       // enough operations succeed before the first fault
	GoalSettled      = "settled"       // all nodes have caught up after the last fault
	GoalRecovered    = "recovered"     // nothing [Lacks] any more
	GoalRepeated     = "repeated"      // the refused requests succeed
	GoalReliable     = "reliable"      // requests at a low rate succeed about as often as before the first fault
	GoalResponsive   = "responsive"    // a node responds again after its disk error is lifted
	GoalMajority     = "majority"      // a connected majority acknowledges a write before a fault is healed
	GoalChange       = "change"        // it finishes a membership change
	GoalCaughtUp     = "caught-up"     // every connected member catches up
	GoalFinalReads   = "final-reads"   // every key is read
	GoalEarlierReads = "earlier-reads" // the keys of a soak's earlier windows are read
)

// goals holds the anomaly of each missed goal, and a format for the limit and the detail. GoalRecovered and
// GoalRepeated have none, because [Availability] finds in the history what did not recover.
var goals = map[string]struct {
	kind   record.AnomalyKind
	format string
}{
	GoalLeader:    {record.AnomalyNoCluster, "No leader within %v of the start: %s."},
	GoalResponses: {record.AnomalyNoCluster, "Not all nodes served at their addresses within %v of the start: %s."},
	GoalWarmUp:    {record.AnomalyNoProgress, "Without a fault, only %[2]s."},
	GoalSettled:   {record.AnomalyNotSettled, "The cluster did not settle within %v of healing: %s."},
	GoalResponsive: {record.AnomalyNodeOutage,
		"A node neither exited nor responded within %v after its disk error was lifted: %s."},
	GoalMajority: {record.AnomalyOutage, "A connected majority acknowledged no write within %v: %s."},
	GoalChange: {record.AnomalyUnfinishedChange,
		"A connected majority that acknowledged writes finished no membership change within %v: %s."},
	GoalCaughtUp: {record.AnomalyNotSettled, "A connected member did not catch up within %v: %s."},
	GoalReliable: {record.AnomalyUnreliable,
		"Requests kept failing for %v without a fault, even at a low rate: %s."},
	GoalFinalReads: {record.AnomalyOperationOutage,
		"The final reads did not all succeed after %v without progress: %s."},
	GoalEarlierReads: {record.AnomalyOperationOutage,
		"The reads of earlier windows did not all succeed after %v without progress: %s."},
}

// MissedDeadlines returns a reason for each wait that the run gave up. That is an outage unless something else may
// explain it. The run could not finish either way, so no excuse makes it a pass.
func MissedDeadlines(e record.Evidence, options Options) (reasons []record.Reason) {
	for _, missed := range e.Incidents {
		if missed.Kind != record.IncidentDeadline || missed.Goal == GoalRecovered || missed.Goal == GoalRepeated {
			continue
		}
		goal, known := goals[missed.Goal]
		if !known {
			reasons = append(reasons, record.Reason{Verdict: record.Inconclusive,
				Text: fmt.Sprintf("The run gave up waiting for %q, which this release does not know.", missed.Goal)})
			continue
		}
		r := record.Anomaly{Kind: goal.kind, Nodes: missed.Nodes}.Reason(record.Unavailable, goal.format,
			missed.Limit.Round(time.Second), missed.Detail)
		if id, why := doubtAbout(missed, e, options); why != "" {
			r = record.Reason{Verdict: record.Inconclusive, Text: r.Text + " But " + why, Doubt: id}
		}
		reasons = append(reasons, r)
	}
	return reasons
}

// WaitFor returns the last wait that the run gave up with an anomaly, which has no times of its own.
func WaitFor(a record.Anomaly, incidents []record.Incident) (wait record.Span, found bool) {
	for _, missed := range slices.Backward(incidents) {
		same := goals[missed.Goal].kind == a.Kind && slices.Equal(missed.Nodes, a.Nodes)
		if missed.Kind == record.IncidentDeadline && same {
			return record.Span{From: missed.Since, To: missed.At}, true
		}
	}
	return record.Span{}, false
}

// doubtAbout returns why the system may not be to blame for a missed deadline, or "", and the ID of that rule.
func doubtAbout(missed record.Incident, e record.Evidence, options Options) (id, why string) {
	waited := record.Span{From: missed.Since, To: missed.At}
	if !e.Complete() {
		return doubt.IncompleteRecord, "the record is incomplete, so it may lack the cause."
	}
	if why := outsideFault(e, options); why != "" {
		return doubt.WatchOnly, why
	}
	if id, why := setupMistake(missed, e, options); why != "" {
		return id, why
	}
	// The runner's limits already allow for every excuse but planned exits.
	exits := record.Evidence{Incidents: e.Incidents, Observations: e.Observations}
	var quorum time.Duration
	for _, span := range excuses.Build(exits, excuses.Limits{Members: options.Members}).Owed(waited, excuses.Serve) {
		quorum += span.Length()
	}
	if quorum < waited.Length()/2 {
		return doubt.PlannedExits, "planned exits left no quorum for most of that time. Use a longer --max-leadership."
	}
	if why := record.BlameStall(missed.Stalled, waited.Length()); why != "" {
		return doubt.Stalled, why
	}
	return doubt.Starved, record.BlameStarvation(record.Overlap(e.Starved, waited), waited.Length(), missed.Limit)
}

// setupMistake returns why the test's own settings or client may have made a goal unreachable, or "".
func setupMistake(missed record.Incident, e record.Evidence, options Options) (id, why string) {
	switch missed.Goal {
	case GoalReliable:
		if text := requests.RateLimit(missed.Detail); text != "" {
			return doubt.RateLimit, fmt.Sprintf("the system may allow even fewer requests. If it should, add "+
				"expected_errors = [%q] to its system file.", text)
		}
		if requests.IsExpected(missed.Detail, options.ExpectedErrors) {
			return doubt.RateLimit, "the system declares that error. If it stands for a limit on load, make the " +
				`client add "rate limit" to its text.`
		}
	case GoalFinalReads:
		if neverSucceeded(record.Anomaly{Kind: record.AnomalyOperationOutage}, e, options) != "" {
			return doubt.NeverWorked, "that type of operation had never succeeded, even without a fault."
		}
	case GoalWarmUp:
		served := 0
		for _, op := range e.Ops {
			if op.Outcome == history.OK || hist.IsMismatch(op) {
				served++
			}
		}
		if 2*served > len(e.Ops) {
			return doubt.SlowWarmUp, "most operations succeeded, so the system or its client may only be slower than " +
				"the requested rate. Lower --rate, or raise --concurrency."
		}
	}
	return "", ""
}

// outsideFault returns why an outage of endpoints that coup only watched proves nothing, or "" if it does.
func outsideFault(e record.Evidence, options Options) string {
	if !e.Watched() || options.Failover > 0 {
		return ""
	}
	return "coup only watched, so somebody else's fault may have been active. To limit outages, declare a failover time."
}

// gaveUp reports whether the run missed the deadline for a goal.
func gaveUp(e record.Evidence, goal string) bool {
	return slices.ContainsFunc(e.Incidents,
		func(i record.Incident) bool { return i.Kind == record.IncidentDeadline && i.Goal == goal })
}
