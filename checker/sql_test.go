package checker

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/progress"
	"coup/checker/record"
	"coup/history"
	"coup/internal/faultspec"
	"coup/workload/sqlspec"
)

// Catches statements that a history file loses, or that a proof does not show.
func TestProofsShowTheStatements(t *testing.T) {
	const lines = `{"process":0,"type":"invoke","f":"txn","value":[["r","x",null],["append","y",1]]}
{"process":1,"type":"invoke","f":"txn","value":[["r","y",null],["append","x",1]]}
{"process":0,"type":"ok","f":"txn","value":[["r","x",null],["append","y",1]],"sql":"SELECT \"x\";\nCOMMIT;"}
{"process":1,"type":"ok","f":"txn","value":[["r","y",null],["append","x",1]],"sql":"SELECT y;"}
{"process":2,"type":"invoke","f":"txn","value":[["r","y",null]],"sql":{"of":"another program"}}
{"process":2,"type":"fail","f":"txn","error":"impossible_response: [upsert] gone","sql_findings":[{"kind":"upsert","detail":"gone"}],"sql":"BEGIN;\nSELECT z;"}
`
	var events []history.Event
	var written bytes.Buffer
	_, err := history.Scan(strings.NewReader(lines), "", func(batch []history.Event) error {
		events = append(events, batch...)
		return nil
	})
	require.NoError(t, err)
	for _, e := range events {
		line, _ := e.MarshalJSON()
		written.Write(line)
	}
	require.Contains(t, written.String(), `"sql":"SELECT \"x\";\nCOMMIT;"`)
	ops, err := history.Ops(events)
	require.NoError(t, err)
	details := ""
	for _, reason := range CheckHistory(t.Context(), ops, nil, Options{Isolation: "serializable"}).Reasons {
		if reason.Checker == NameResponses {
			require.Equal(t, []string{"upsert", "gone"}, []string{reason.Anomaly.Operation, reason.Anomaly.Message})
		}
		details += strings.Join(reason.Details, "\n") + "\n"
	}
	require.Regexp(t, `The statements of T\d:\n  SELECT "x";\n  COMMIT;\n`, details)
	require.Regexp(t, `The statements of T\d:\n  SELECT y;\n`, details)
	require.Contains(t, details, "The statements:\n  BEGIN;\n  SELECT z;\n")
}

// Catches a server that is blamed for reporting the damage that a fault did, and an excuse that goes too far.
func TestAReportOfDamageIsNoViolationAfterDamage(t *testing.T) {
	fault := func(at time.Duration, files faultspec.FileEffect) record.Fault {
		return record.Fault{Name: "hit", Targets: []string{"n1"}, Killed: []string{"n1"}, Begun: at, From: at, Cleared: at + 1,
			Attempt: record.Installed, Effect: record.Effect{Files: files}}
	}
	powerLoss, failedCall := fault(20, faultspec.FilesUnsynced), fault(10, faultspec.FilesFailedCall)
	for name, c := range map[string]struct {
		damage bool
		faults []record.Fault
		want   record.Verdict
	}{
		"power loss":          {true, []record.Fault{powerLoss}, record.Violation},
		"modified files":      {true, []record.Fault{fault(10, faultspec.FilesModified)}, record.Inconclusive},
		"a later fault":       {true, []record.Fault{fault(60, faultspec.FilesModified)}, record.Violation},
		"a wrong result":      {false, []record.Fault{fault(10, faultspec.FilesModified)}, record.Violation},
		"a failed call":       {true, []record.Fault{failedCall}, record.Inconclusive},
		"recovered from that": {true, []record.Fault{failedCall, powerLoss}, record.Violation},
	} {
		found := impossibleResponses([]history.Op{
			{Node: "n1", Class: sqlspec.Audit, Outcome: history.OK, Invoke: 30, Return: 31},
			{Node: "n1", Outcome: history.Fail, Invoke: 49, Return: 50, SQL: "SELECT 1;",
				Error:    history.ErrorImpossible + ": [damage] bad page",
				Findings: fmt.Sprintf(`[{"detail":"bad page","damage":%t}]`, c.damage)}}, nil, c.faults...)
		_, reasons := record.Conclude(found)
		require.Len(t, reasons, 1, name)
		require.Equal(t, c.want, reasons[0].Verdict, name)
		require.NotContains(t, reasons[0].Text, "[damage] ", name)
	}
}

// Catches a known finding that hides the others of its audit.
func TestEachFindingOfAnAuditIsAnAnomaly(t *testing.T) {
	found := impossibleResponses([]history.Op{{Outcome: history.Fail, SQL: "SELECT 1;",
		Error: history.ErrorImpossible + ": one\nAlso: two", Findings: `[{"detail":"one"},{"detail":"two"}]`}}, nil)
	_, reasons := record.Conclude(found)
	require.Len(t, reasons, 2)
	require.Equal(t, "two", reasons[1].Anomaly.Message)
}

// Catches a finding of an audit that is also reported as an outage.
func TestAnAuditWithAFindingHasWorked(t *testing.T) {
	for why, lacks := range map[string]bool{history.ErrorImpossible + ": damage": false, "timeout": true} {
		var before, since progress.Work
		before.Expect(sqlspec.Audit)
		since.Take(&history.Op{F: history.Txn, Class: sqlspec.Audit, Outcome: history.Fail, Error: why})
		require.Equal(t, lacks, slices.ContainsFunc(progress.Lacks(&before, &since, nil, progress.Options{}),
			func(l progress.Lack) bool { return l.Kind == sqlspec.Audit }), why)
	}
}

// Catches a signature that depends on the wording of an error, and findings that a history file loses.
func TestFindingsAreJudgedByTheirCodes(t *testing.T) {
	line, _ := history.Event{Type: history.Fail, F: history.Txn, Error: history.ErrorImpossible + ": reworded",
		Findings: `[{"code":"duplicate-from-upsert","kind":"upsert"}]`}.MarshalJSON()
	var e history.Event
	require.NoError(t, e.UnmarshalJSON(line))
	a := impossibleResponses([]history.Op{{Outcome: e.Type, Error: e.Error, Findings: e.Findings}}, nil).Anomalies[0]
	require.Equal(t, []string{"duplicate-from-upsert", "upsert", "an upsert failed with a duplicate key"},
		[]string{a.Code, a.Operation, a.Message})
}
