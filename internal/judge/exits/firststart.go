package exits

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"coup/checker"
	"coup/checker/doubt"
	"coup/checker/record"
)

// notFormed judges a first start after which no cluster formed. Its reason replaces those of the exits that show the
// same crash.
func (j judge) notFormed(i record.Incident, exits []*exit) record.Reason {
	exits = slices.DeleteFunc(slices.Clone(exits), func(e *exit) bool { return e.At < i.Since || e.At > i.At })
	last, counts := map[string]*exit{}, map[string]int{}
	for _, e := range exits {
		last[e.Node] = e
		counts[e.Node]++
	}
	anomaly := record.Anomaly{Kind: record.AnomalyNoCluster, Since: i.At, At: i.At}
	for _, hit := range i.Hits {
		anomaly.Nodes, anomaly.FirstStart = append(anomaly.Nodes, hit.Node), append(anomaly.FirstStart, hit.Point)
	}
	verdict, outcome := record.Unavailable, i.Detail
	var culprit *exit // a node that exited once and then ran does not explain the outage
	var details []string
	for _, node := range slices.Sorted(maps.Keys(last)) {
		e := last[node]
		d := diagnose(*e.Exit, e.Log, Patterns{Crashed: j.Patterns.Crashed, Refused: j.Patterns.Refused})
		if !d.crashed && e.broken {
			d = e.diagnosis
		}
		outcome += fmt.Sprintf(" (%s: %s; %s)", node, e.Exit.Status, d.summary())
		if counts[node] > MaxStarts && (culprit == nil || counts[culprit.Node] <= MaxStarts) || d.crashed && culprit == nil {
			culprit, anomaly.Kind, anomaly.Nodes, anomaly.Crash = e, record.AnomalyCannotRestart, []string{node}, &d.said
			if verdict, details = record.Unavailable, nil; d.crashed {
				verdict, details = record.Violation, d.excerpt
			}
		}
	}
	var reason record.Reason
	switch stall := record.BlameStall(i.Stalled, i.At-i.Since); {
	case len(i.Hits) == 0:
		reason = anomaly.Reason(record.Inconclusive,
			"The cluster did not form in one of its first starts, without a fault: %s.", outcome)
		reason.Doubt = doubt.FirstStart
	case stall != "" && (culprit == nil || counts[culprit.Node] <= MaxStarts): // no stall explains so many exits
		reason = anomaly.Reason(record.Inconclusive,
			"The cluster did not form after a crash in its first start: %s. But %s", outcome, stall)
		reason.Doubt = doubt.Stalled
	default:
		reason = anomaly.Reason(verdict, "%s", describeFirstStart(i, outcome))
		for _, e := range exits {
			e.reported = culprit != nil && e.key == culprit.key
		}
	}
	reason.Checker, reason.Details = checker.NameCrashPoints, details
	if culprit != nil {
		hintAtStart(&reason, culprit)
	}
	return reason
}

// describeFirstStart describes a cluster that did not form after some crashes. It offers the last hit first, because
// the node survived the earlier ones long enough to reach it.
func describeFirstStart(i record.Incident, outcome string) string {
	crashed := fmt.Sprintf("%s crashed at %q during the first start", cmp.Or(strings.Join(i.Nodes, ", "), i.Hits[0].Node),
		i.Hits[0].Point)
	for _, again := range i.Hits[1:] {
		crashed += fmt.Sprintf(", and %s again at %q", again.Node, again.Point)
	}
	var values []string
	for _, hit := range slices.Backward(i.Hits) {
		if !slices.Contains(values, hit.Repeat) {
			values = append(values, hit.Repeat)
		}
	}
	return fmt.Sprintf("%s. The cluster did not recover: %s. To repeat all hits, run `coup replay` on this run's "+
		"directory. To repeat only one, use --faults %s.", crashed, outcome, strings.Join(values, " or "))
}
