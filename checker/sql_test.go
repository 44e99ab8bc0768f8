package checker

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/history"
)

// Catches statements that a history file loses, or that a proof does not show.
func TestProofsShowTheStatements(t *testing.T) {
	const lines = `{"process":0,"type":"invoke","f":"txn","value":[["r","x",null],["append","y",1]]}
{"process":1,"type":"invoke","f":"txn","value":[["r","y",null],["append","x",1]]}
{"process":0,"type":"ok","f":"txn","value":[["r","x",null],["append","y",1]],"sql":"SELECT \"x\";\nCOMMIT;"}
{"process":1,"type":"ok","f":"txn","value":[["r","y",null],["append","x",1]],"sql":"SELECT y;"}
{"process":2,"type":"invoke","f":"txn","value":[["r","y",null]],"sql":{"of":"another program"}}
{"process":2,"type":"fail","f":"txn","error":"impossible_response: [upsert] gone","sql":"BEGIN;\nSELECT z;"}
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
