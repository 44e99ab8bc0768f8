package migrate

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/history"
	"coup/workload/sqlspec"
)

func TestSQLFindingsAreReadFromTheirText(t *testing.T) {
	const text = history.ErrorImpossible + ": [damage] a page is torn\nAlso: [merge] a row is missing"
	ops := []history.Op{{Error: text, SQL: "MERGE"}, {Error: text}, {Error: "timeout", SQL: "MERGE"}}
	OpenRun(t.TempDir(), 0).Operations(ops)
	require.Equal(t, sqlspec.Findings{{Damage: true, Detail: "a page is torn"},
		{Kind: sqlspec.Merge, Detail: "a row is missing"}}, sqlspec.DecodeFindings(ops[0].Findings))
	e := history.Event{Error: text, SQL: "MERGE"}
	HistoryEvent(&e)
	require.Equal(t, ops[0].Findings, e.Findings)
	require.Empty(t, ops[1].Findings+ops[2].Findings)
}
