package crashimage

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/history"
	"coup/workload"
)

// A casClient accepts all writes, and fails its first cas with an error.
type casClient struct{ error string }

func (c *casClient) Do(_ context.Context, op workload.Op) history.Event {
	e := op.Invocation(0)
	if e.Type = history.OK; op.F == history.CAS && c.error != "" {
		e.Type, e.Error, c.error = history.Fail, c.error, ""
	}
	return e
}

func TestAnImageMustSwapWithoutAnInternalError(t *testing.T) {
	for text, internal := range map[string]bool{"busy": false, "HTTP 500": true, "HTTP 500: declared": false} {
		data := newDataIndex([]history.Op{
			{F: history.Write, Key: "a", In: history.Int(1), Outcome: history.OK, Invoke: 1, Return: 2},
			{F: history.CAS, Key: "a", In: history.Pair{1, 2}, Outcome: history.OK, Invoke: 3, Return: 4},
		}, nil, checker.Options{ExpectedErrors: []string{"declared"}}, 1).at(5)
		p := &probe{client: &casClient{text}, used: map[string]history.Int{}, recovery: &recovery{
			worker:    &worker{sandbox: idleSandbox{}, setup: &Setup{Formation: time.Hour}},
			trial:     &trial{data: data, members: []string{"n1"}, key: imageKey{node: "n1"}, careful: true},
			responded: map[string]time.Duration{}}}
		require.True(t, p.write(t.Context(), data.writes()))
		require.Equal(t, history.Pair{5, 6}, p.events[len(p.events)-1].Value)
		require.Equal(t, internal, p.internalError != "", text)
	}
}
