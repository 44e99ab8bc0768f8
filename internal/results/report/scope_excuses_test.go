package report

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
)

func TestOneLineCountsTheExcuses(t *testing.T) {
	scope := &record.Scope{ExcuseCounts: map[string]int{"starting": 1, "no-quorum": 2}}
	require.Equal(t, []ScopeLine{{"excused", "2 no-quorum, 1 starting"}}, ScopeLines(scope, true))
}
