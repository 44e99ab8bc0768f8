// Package imagetrial judges a start of nodes on crash images. It is a pure function of the trial's record, so the
// search and a later check of its run apply the same rules.
package imagetrial

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster/outside"
	"coup/history"
	"coup/internal/format"
	"coup/internal/judge/exits"
	"coup/internal/judge/failure"
	"coup/nemesis"
)

// A Record holds the facts of a failed trial.
type Record struct {
	Members []string        `json:"members"`
	Events  []nemesis.Event `json:"events"` // describe the simulated crash like an injected fault
	// Incidents are either exits, matching log lines or one missed deadline. There are none if the data was wrong.
	Incidents []record.Incident `json:"incidents,omitempty"`
	// Data is set if the data was wrong.
	Data *DataCheck `json:"data,omitempty"`
	// Outside lists the directories outside {data} that the nodes have changed since the crash.
	Outside []string `json:"outside,omitempty"`
	// RestartedAgain means that the server had passed, and was then killed and restarted once more.
	RestartedAgain bool `json:"restarted_again,omitempty"`
	// ChangedWorkDir means that the node that crashed had changed or removed files in its working directory in the run.
	ChangedWorkDir bool `json:"changed_work_dir,omitempty"`
}

// React judges the last of a trial's exits. No response counts as service, so an exit is a violation only if it is a
// crash, or if the node exits each time.
func React(rules exits.Rules, all []record.Incident) exits.Reaction {
	return rules.React(record.Evidence{Incidents: all, Timeline: record.Timeline{Load: 1}})
}

// Reasons returns the violations and outages that the incidents show.
func (r Record) Reasons(rules exits.Rules) (reasons []record.Reason) {
	if len(r.Incidents) == 0 {
		return nil
	}
	switch last := r.Incidents[len(r.Incidents)-1]; {
	case last.Kind == record.IncidentDeadline:
		reasons = append(reasons, outage(last))
	case last.Kind == record.IncidentExit && last.Exit != nil:
		reasons = append(reasons, React(rules, r.Incidents).Reason)
	default:
		rules.Past.Served = r.Members
		reasons = rules.Judge(record.Evidence{Incidents: r.Incidents}).Reasons
	}
	return slices.DeleteFunc(reasons, func(r record.Reason) bool { return !failure.IsSymptom(r) })
}

// outage returns the anomaly that a run would find, so that it gets the signature that a live crash would.
func outage(missed record.Incident) record.Reason {
	r := record.Reason{Verdict: record.Unavailable, Checker: checker.NameAvailability, At: missed.At}
	r.Anomaly = &record.Anomaly{Kind: record.AnomalyOutage, Since: r.At, At: r.At}
	switch limit := format.Short(missed.Limit.Round(time.Second)); {
	case len(missed.Hits) > 0:
		var points []string
		for _, hit := range missed.Hits {
			points = append(points, fmt.Sprintf("%q", hit.Point))
			r.Anomaly.FirstStart = append(r.Anomaly.FirstStart, hit.Point)
		}
		node := missed.Hits[0].Node
		r.Checker, r.Anomaly.Kind, r.Anomaly.Nodes = checker.NameCrashPoints, record.AnomalyNoCluster, []string{node}
		r.Text = fmt.Sprintf("%s crashed at %s during the first start. The cluster did not recover within %s: %s.",
			node, strings.Join(points, " and then at "), limit, missed.Detail)
	case missed.Node != "":
		r.Anomaly.Kind, r.Anomaly.Nodes = record.AnomalyNodeOutage, []string{missed.Node}
		r.Text = fmt.Sprintf("%s stopped serving after the restart, and had not recovered %s later: %s.", missed.Node,
			limit, missed.Detail)
	default:
		r.Text = fmt.Sprintf("No operation succeeded for %s after the restart: %s.", limit, missed.Detail)
	}
	return r
}

// Failure returns the failure for a trial's reasons. Neither they nor the events may be empty. ops is the history that
// shows wrong data, if any. If the reasons are several failures, it returns the first that is not known, if any is.
func (r Record) Failure(reasons []record.Reason, ops []history.Op, known []checker.KnownFailure) checker.Failure {
	title := strings.TrimSuffix(reasons[0].Text, ".") // a failure that cannot be classified must still reach the verdict
	found := failure.Group(reasons, failure.Run{Members: r.Members, Ops: ops, Events: r.Events})
	if len(found) == 0 {
		found = []checker.Failure{{Verdict: reasons[0].Verdict, Title: title, Signature: title, Proof: []string{title + "."}}}
	}
	failure.Label(found, known)
	f := found[max(0, slices.IndexFunc(found, func(f checker.Failure) bool { return f.Known == "" }))]
	f.At, f.Checker, f.Reasons = r.Events[0].Start, checker.NameCrashPoints, nil
	for i := range f.Suspects {
		f.Suspects[i].Text += " The crash was simulated from the recorded file operations. All nodes were then started " +
			"on the files that they had at that instant."
		if r.RestartedAgain {
			f.Suspects[i].Text += " The failure showed only after further writes, a kill and a second restart."
		}
	}
	if r.ChangedWorkDir && f.Hint == "" {
		f.Hint = "The node changes files in its working directory, which crash images lack. If its recovery needs them, " +
			"this failure is false: move them into {data}, or use --faults crash-point=live."
	} else if len(r.Outside) > 0 && f.Hint == "" {
		f.Hint = "Crash images lack some files: " + outside.Describe(r.Outside) + ". If a recovery needs them, this " +
			"failure is false: move them into {data}, or use --faults crash-point=live."
	}
	return f
}
