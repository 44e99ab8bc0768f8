package guarantee

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/history"
)

func TestParse(t *testing.T) {
	for text, want := range map[string]string{
		"": "linearizable", " linearizable ": "linearizable", "stale-reads = 1500ms": "stale-reads=1.5s",
		"sticky, read-your-writes": "stale-reads,read-your-writes,sticky", "eventual=1m": "eventual=1m",
		"stale-reads=1s,eventual": "eventual,stale-reads=1s", "unsynced-loss=2s,failover-loss": "failover-loss,unsynced-loss=2s",
	} {
		g, err := Parse(text)
		require.NoError(t, err, text)
		require.Equal(t, want, g.String())
		again, err := Parse(want)
		require.NoError(t, err)
		require.Equal(t, g, again)
	}
	for text, want := range map[string]string{
		"causal": `there is no guarantee "causal": use linearizable, eventual,`, "stale-reads,": `no guarantee ""`,
		"linearizable,failover-loss": "stands alone", "stale-reads,stale-reads=1s": "appears twice",
		"sticky": "add monotonic-reads", "monotonic-reads=1s": "takes no bound", "stale-reads=5": "not a valid bound",
		"stale-reads=0s": "not a valid bound", "eventual=2h": "not a valid bound", "eventual,unsynced-loss": "no single order",
	} {
		_, err := Parse(text)
		require.ErrorContains(t, err, want, text)
	}
}

func TestOnlyRegistersAndSetsAreWeakened(t *testing.T) {
	for model, want := range map[string]bool{"": true, "register": true, "set": true, "log": false, "watch": false} {
		require.Equal(t, want, For("eventual", model).Weak(), model)
	}
}

func TestConverged(t *testing.T) {
	one, two := history.Int(1), history.Int(2)
	writes := []history.Op{
		{F: history.Write, Key: "x", In: one, Invoke: 1, Return: 2, Outcome: history.OK},
		{F: history.CAS, Key: "x", In: history.Pair{1, 2}, Invoke: 3, Return: 4, Outcome: history.OK},
		{F: history.Add, Key: "s", In: one, Invoke: 3, Return: 4, Outcome: history.OK},
		{F: history.Read, Key: "x", Out: one, Invoke: 5, Return: 6, Outcome: history.OK},
	}
	converged := func(key string, results ...history.Value) bool {
		ops := writes[:len(writes):len(writes)]
		for _, out := range results {
			ops = append(ops, history.Op{F: history.Read, Key: key, Out: out, Invoke: 10, Outcome: history.OK})
		}
		return Converged(ops, 10)
	}
	require.True(t, converged("x", two, two))
	require.False(t, converged("x", two, one))
	require.False(t, converged("x", one, one))
	require.True(t, converged("s", history.ListOf(one, two), history.ListOf(two, one)))
	require.False(t, converged("s", history.ListOf(one), history.ListOf(two, one)))
	require.False(t, converged("s", history.ListOf(), nil))
	require.False(t, converged("old", one, nil))
}
