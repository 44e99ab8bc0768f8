package checker

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
)

// Catches an outage that is explained by the errors of an earlier fault, or of another node.
func TestAnOutageQuotesItsOwnError(t *testing.T) {
	var ops []history.Op
	for i, text := range []string{"earlier", "earlier", "earlier", "", "full: disk 1", "full: disk 2", "other"} {
		ops = append(ops, history.Op{F: history.Write, Node: "n1", Invoke: time.Duration(i + 1), Outcome: history.Fail,
			Error: text})
	}
	ops[3].Outcome, ops[6].Node = history.OK, "n2"
	for outage, want := range map[*record.Anomaly]string{nil: "full: disk", {Since: 4}: "full: disk",
		{Since: 1, At: 4}: "earlier", {Since: 1, Nodes: []string{"n2"}}: "other"} {
		evidence := record.Evidence{Ops: ops,
			Findings: []record.Reason{{Verdict: record.Unavailable, Checker: "run", Anomaly: outage}}}
		require.Contains(t, conclude(evidence, allFindings{}, Options{}).Reasons[0].Details[0], want)
	}
}
