package model

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/checker/doubt"
	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/checker/txn"
	"coup/history"
	"coup/internal/format"
)

// Transactions is the model that checks transactions against an isolation level.
const Transactions = "transactions"

// checkTransactions checks transactions on lists and registers against an isolation level. An empty level means the
// strictest. settled is the time from which all replicas had caught up, or 0 if that is unknown.
func checkTransactions(ops []history.Op, level string, settled time.Duration) record.Finding {
	h := txn.New()
	h.Settled = settled
	for i := range ops {
		if err := h.Add(&ops[i]); err != nil {
			return record.Finding{Unknown: []string{fmt.Sprintf("Transactions could not be checked: %v.", err)}}
		}
	}
	result := h.Check()
	result.Transactions -= len(ops) - hist.CountReal(ops)
	return ConcludeTransactions(result, level)
}

// ConcludeTransactions converts the anomalies in result into a finding. Only those that the isolation level forbids
// are violations. An empty level means the strictest one.
func ConcludeTransactions(result txn.Result, level string) (finding record.Finding) {
	level = cmp.Or(level, txn.Strictest)
	guaranteed, err := txn.FindLevel(level)
	if err != nil {
		return record.Finding{Unknown: []string{fmt.Sprintf("Transactions could not be checked: %v.", err)}}
	}
	var allowed, longer []string
	short := slices.ContainsFunc(result.Anomalies, func(a txn.Anomaly) bool { return guaranteed.Forbids(a) && a.Short() })
	for _, a := range result.Anomalies {
		if guaranteed.Forbids(a) && a.Circle > 0 && !a.Short() && short {
			longer = append(longer, a.Name)
		} else if guaranteed.Forbids(a) {
			finding.Told = append(finding.Told, violationOf(a, result.SQL))
		} else if !slices.Contains(allowed, a.Name) {
			allowed = append(allowed, a.Name)
		}
	}
	for _, text := range result.Unjudged {
		record.AddDoubt(&finding, doubt.Undecided, "Not checked: "+text)
	}
	if result.Written > 0 && result.Observed == 0 {
		finding.Unknown = append(finding.Unknown, "No transaction read another transaction's write, so nothing was proven.")
	}
	if slices.Contains(result.Undecided, level) {
		record.AddDoubt(&finding, doubt.Undecided,
			fmt.Sprintf("There are too many processes to decide whether %s holds.", level))
	}
	found := "no anomaly was found that violates"
	proven := guaranteed.Proves(result.Lists) || result.Lists && len(result.Anomalies) == 0
	if proven && len(finding.Unknown) == 0 {
		found = "proven to satisfy"
	}
	if len(finding.Told) > 0 {
		found = format.Of(len(finding.Told), "kind") + " of anomalies found, violating"
	}
	summary := []string{fmt.Sprintf("%s: %s %s (%s).", format.Of(result.Transactions, "transaction"), found, level,
		guaranteed.Means)}
	if len(allowed) > 0 {
		summary = append(summary, fmt.Sprintf("Anomalies that this level allows: %s.", strings.Join(allowed, ", ")))
	}
	if len(longer) > 0 {
		summary = append(summary, fmt.Sprintf("Longer cycles were also found: %s.", strings.Join(longer, ", ")))
	}
	if hold, violations := txn.Hold(result.Anomalies); len(violations) > 0 {
		summary = append(summary, fmt.Sprintf("Weakest isolation level violated: %s.", names(violations, " and ")))
		if len(hold) > 0 {
			summary = append(summary, fmt.Sprintf("No violation of these levels was found: %s.", names(hold, ", ")))
		}
	}
	summary = append(summary, fmt.Sprintf("Reads saw %s of %s.", format.Count(result.Observed),
		format.Of(result.Written, "write")))
	finding.Summary = strings.Join(summary, " ")
	return finding
}

// violationOf returns the reason for a forbidden anomaly. sql means that its story has statements.
func violationOf(a txn.Anomaly, sql bool) record.Reason {
	reason := record.Anomaly{Kind: kindOf(a), Rule: a.Name, Since: a.Since, At: a.At, Count: a.Count, SQL: sql,
		Message: a.Refusal}.Reason(record.Violation, "%s%s: %s", a.Name, times(a), a.Text)
	reason.Details, reason.Drawing = a.Story, a.Drawing
	for _, example := range a.Examples {
		reason.Omitted = append(reason.Omitted, violationOf(example, sql))
	}
	return reason
}

// kindOf returns the kind that an anomaly of transactions shares with those of other objects, if there is one.
func kindOf(a txn.Anomaly) record.AnomalyKind {
	switch a.Name {
	case "G1a", "dirty-update":
		return record.AnomalyFailedWrite
	case "invented":
		return record.AnomalyUnwrittenValue
	case "doubled":
		return record.AnomalyDuplicateWrite
	case "lost":
		return record.AnomalyLostWrite
	case "incompatible-order":
		return record.AnomalyDivergentReads
	case "G0-realtime", "G0-process":
		return record.AnomalyReorderedWrites
	}
	if strings.HasSuffix(a.Name, "-realtime") || strings.HasSuffix(a.Name, "-process") {
		return record.AnomalyMissedWrite
	}
	return record.AnomalyIsolation
}

// times returns a suffix with the number of occurrences of an anomaly, or "" if there was only one.
func times(a txn.Anomaly) string {
	if a.Count < 2 {
		return ""
	}
	return ", " + formatTimes(a.Count)
}

func names(levels []txn.Level, between string) string {
	var all []string
	for _, l := range levels {
		all = append(all, l.Name)
	}
	return strings.Join(all, between)
}

// HasMicroOp reports whether a transaction has a micro-operation of type f, such as "append".
func HasMicroOp(v history.Value, f string) bool {
	list, _ := v.(history.List)
	return strings.Contains(list.String(), `["`+f+`",`) || strings.Contains(list.String(), `[":`+f+`",`)
}
