package model

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/history"
)

// Catches a lock that is accused because one of its opaque handles, such as a hexadecimal ID, has only digits.
func TestOpaqueHandlesAreNotFencingTokens(t *testing.T) {
	lock, err := Find("lock")
	require.NoError(t, err)
	for second, violation := range map[history.Value]bool{
		history.Text("1f"): false, history.Text("100"): false, history.Text("17"): true, nil: true,
	} {
		first := history.Text("93")
		found := Check(lock, []history.Op{
			operation(0, 0, 1, history.Acquire, nil, first, history.OK),
			operation(0, 2, 3, history.Release, first, nil, history.OK),
			operation(1, 4, 5, history.Acquire, nil, second, history.OK),
		}, Guarantees{})
		require.Equal(t, violation, len(found.Broken) > 0, "%v: %v", second, found.Broken)
		require.Equal(t, !violation, mayBecome(microOp{f: history.Acquire, value: first}, second, nil, nil), second)
	}
}
