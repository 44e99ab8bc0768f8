package startup

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/history"
)

func TestAnErrorForMissingKeysIsNamed(t *testing.T) {
	failed := func(node, key string) history.Op {
		return history.Op{F: history.Read, Key: key, Asked: node, Outcome: history.Fail, Error: "not found"}
	}
	diagnose := func(ops ...history.Op) string {
		var m MissingKeys
		m.Add(&history.Op{F: history.Write, Key: "a", Outcome: history.OK})
		m.Add(&history.Op{F: history.Read, Key: "a", Asked: "n1", Outcome: history.OK, Out: history.Int(1)})
		for _, op := range ops {
			m.Add(&op)
		}
		return m.Diagnosis()
	}
	require.Contains(t, diagnose(failed("n1", "b"), failed("n1", "c")), `"not found"`)
	reset := failed("n1", "d")
	reset.Error = "connection reset"
	reset.Return = 1
	require.Contains(t, diagnose(failed("n1", "b"), failed("n1", "c"), reset), `"not found"`)
	require.Empty(t, diagnose(failed("n2", "b"), failed("n2", "c")), "a follower may refuse all reads")
	require.Empty(t, diagnose(failed("n1", "a"), failed("n1", "c")), "one key had been written")
	require.Empty(t, diagnose(failed("n1", "b"), failed("n1", "c"), history.Op{F: history.Read, Outcome: history.OK}))
}
