package history

import (
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// Catches a list that is split at a comma, a bracket or a quotation mark inside a string.
func TestListElementsRoundTrip(t *testing.T) {
	var lists *rapid.Generator[Value]
	values := rapid.Deferred(func() *rapid.Generator[Value] {
		return rapid.OneOf(
			rapid.Just[Value](nil),
			rapid.Map(rapid.Int64(), func(n int64) Value { return Int(n) }),
			rapid.Map(rapid.String(), func(s string) Value { return Text(s) }),
			rapid.Map(rapid.StringMatching(`[][,"\\ 1]*`), func(s string) Value { return Text(s) }),
			lists)
	})
	lists = rapid.Map(rapid.SliceOfN(values, 0, 4), func(of []Value) Value { return ListOf(of...) })
	rapid.Check(t, func(t *rapid.T) {
		elements := rapid.SliceOfN(values, 0, 4).Draw(t, "elements")
		require.Equal(t, elements, ListOf(elements...).Elements())
	})
	require.Equal(t, []Value{List{"[1,2]"}}, ListOf(Pair{1, 2}).Elements())
}
