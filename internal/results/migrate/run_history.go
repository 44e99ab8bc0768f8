package migrate

import (
	"strings"

	"coup/history"
	"coup/workload/sqlspec"
)

// Operations converts the operations of history.jsonl, in place.
func (r Run) Operations(ops []history.Op) {
	if r.version == RunVersion {
		return
	}
	for i := range ops {
		op := &ops[i]
		op.Findings = findingsOf(op.Findings, op.SQL, op.Error)
	}
}

// HistoryEvent converts an event of a history file without a run, whose version is unknown.
func HistoryEvent(e *history.Event) { e.Findings = findingsOf(e.Findings, e.SQL, e.Error) }

// findingsOf returns today's value of history.Event.Findings, given the stored fields.
func findingsOf(findings, sql, failure string) string {
	if findings != "" || sql == "" {
		return findings
	}
	why, impossible := strings.CutPrefix(failure, history.ErrorImpossible)
	if !impossible {
		return ""
	}
	return readFindings(strings.TrimLeft(why, ": ")).Encode(strings.Clone)
}

// readFindings reads the findings in the error of a SQL operation, which is all that releases before 0.7.0 stored.
func readFindings(text string) (all sqlspec.Findings) {
	for text := range strings.SplitSeq(text, "\nAlso: ") {
		var f sqlspec.Finding
		f.Detail, f.Damage = strings.CutPrefix(text, "[damage] ")
		for _, kind := range sqlspec.Kinds() {
			if rest, has := strings.CutPrefix(f.Detail, "["+kind+"] "); has {
				f.Kind, f.Detail = kind, rest
			}
		}
		all = append(all, f)
	}
	return all
}
