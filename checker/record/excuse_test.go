package record

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMergedScopesCountEveryExcuseAndListSomeOfEachRule(t *testing.T) {
	var common, rare Scope
	x := Excuse{Rule: "common", Node: "n1", Span: Span{1, 2}}
	AddExcuses(&common, x, x)
	AddExcuses(&rare, Excuse{Rule: "rare"})
	var total *Scope
	for i := range 3 * maxExcuses {
		total = total.Merge(ScopeIn(&common, fmt.Sprint(i)))
	}
	total = total.Merge(&rare)
	require.Equal(t, map[string]int{"common": 3 * maxExcuses, "rare": 1}, total.ExcuseCounts)
	require.Len(t, total.Excuses, maxExcuses+1)
	require.Equal(t, "1", total.Excuses[1].In)
	require.Equal(t, []Excuse{x}, common.Excuses)
}
