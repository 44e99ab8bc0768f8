package health

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
	"coup/workload"
)

// Catches a refusal that the checker counts and the probe never repeats, and repetitions of what an action explains.
func TestRefusalsBetweenTheActionsOfARoundAreRepeated(t *testing.T) {
	p := New("registers", nil)
	p.Ask(threeNodes)
	read := func(key string, second time.Duration, outcome history.Type) {
		at := second * time.Second
		p.Observe(workload.Op{}, history.Op{F: history.Read, Key: key, Asked: "n1", Outcome: outcome, Invoke: at,
			Return: at + time.Millisecond})
	}
	p.Injected(1, 0)
	p.RoundBegan(1)
	read("during an action", 1, history.Fail)
	read("before the node serves", 3, history.Fail)
	read("served", 4, history.OK)
	read("between actions", 5, history.Fail)
	read("recovered", 5, history.Fail)
	read("recovered", 6, history.OK)
	read("during an action", 8, history.Fail)
	p.RoundHealed(1, 9*time.Second, []record.Span{{To: 2 * time.Second}, {From: 7 * time.Second, To: 9 * time.Second}})

	p.Begin(9*time.Second, Scope{Final: true})
	require.Equal(t, Accept, p.Owed(9*time.Second).Duty)
	require.Equal(t, map[string][]string{"between actions": {"n1"}}, ask(p, 9*time.Second, 10*time.Second, "n1"))
	require.Equal(t, None, p.Owed(10*time.Second).Duty)
}
