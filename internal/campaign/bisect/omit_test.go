package bisect

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/workload/sqlspec"
)

// Catches a kind of statement that is kept although it is not needed, or dropped although it is.
func TestTheNeededStatementsAreFound(t *testing.T) {
	needed := []string{sqlspec.Upsert, sqlspec.Savepoint}
	s := newSearch(20, func(c Candidate) bool {
		return needs(20)(c) && !slices.ContainsFunc(needed, func(kind string) bool { return slices.Contains(c.Omit, kind) })
	})
	s.Statements = sqlspec.Kinds()
	found := find(t, s)
	require.Equal(t, []int{20}, ids(found.Smallest))
	require.Equal(t, needed, found.Statements)
	require.Contains(t, Summarize(checker.Failure{}, s.Recorded, found, nil).Text(), "only these kinds: upsert, savepoint.")
}
