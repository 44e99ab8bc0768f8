package model

import (
	"strconv"
	"testing"
	"time"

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

// Catches a lease that is accused of expiring after the workload abandoned it, and a counter that passes for handles.
func TestLocksWithHandlesExpireInARun(t *testing.T) {
	accused := func(gap time.Duration, results ...history.Value) bool {
		var ops []history.Op
		for i, result := range results {
			op := operation(i, 2*i, 2*i+1, history.Acquire, nil, result, history.OK)
			op.Invoke = time.Duration(i) * gap
			op.Return = op.Invoke + time.Millisecond
			ops = append(ops, op)
		}
		found := lock(ops, leases(nil))
		require.Empty(t, found.Disputed)
		return len(found.Broken) > 0
	}
	type text = history.Text
	for _, handles := range [][]history.Value{{text("9f31c2"), text("40b7e1")}, {text("758786"), text("363254")}} {
		require.False(t, accused(2*minLease, handles...), handles)
		require.True(t, accused(minLease/2, handles...), "%v expired too early", handles)
	}
	require.True(t, accused(2*minLease, nil, nil), "a lock without a handle does not expire")
	require.True(t, accused(2*minLease, text("5000"), text("5000")), "a token was repeated")
	require.True(t, accused(2*minLease, text("5001"), text("5002"), text("1001"), text("1002")), "a counter was reset")
}

func TestRandomDecimalHandlesAreNotFencingTokens(t *testing.T) {
	inTurn := func(numbers ...int) (ops []history.Op) {
		for i, n := range numbers {
			handle := history.Text(strconv.Itoa(n))
			ops = append(ops, operation(i, 4*i, 4*i+1, history.Acquire, nil, handle, history.OK),
				operation(i, 4*i+2, 4*i+3, history.Release, handle, nil, history.OK))
		}
		return ops
	}
	random := inTurn(75878694, 36325411, 58133902)
	require.Empty(t, Lock(random).Broken)
	require.Len(t, Lock(random).Notes, 1)

	random[1].Invoke, random[1].Return = random[5].Invoke, random[5].Return
	require.NotEmpty(t, Lock(random).Broken, "the holds overlap")

	var counted []int
	for i := range 20 {
		counted = append(counted, 50000+i%15)
	}
	require.NotEmpty(t, Lock(inTurn(counted...)).Broken, "a counter was reset")
}
