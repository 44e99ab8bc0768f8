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
		if why, is := strings.CutPrefix(op.Error, history.ErrorImpossible); is && op.SQL != "" && op.Findings == "" {
			op.Findings = readFindings(strings.TrimLeft(why, ": ")).Encode(strings.Clone)
		}
	}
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
