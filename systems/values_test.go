package systems

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/history"
	"coup/workload"
)

// Catches a Go client whose results mean something else than those of a client program.
func TestResultsOfAServer(t *testing.T) {
	s := &Server{Ask: func(_ context.Context, _ string, op workload.Op) (history.Value, error) {
		if op.F == history.Read {
			return nil, Impossible(errors.New("no such table"))
		}
		return history.Text("7"), nil
	}}
	c, err := s.Connect(Settings{}, func() []cluster.Node { return []cluster.Node{{ID: "n1", ClientURL: "unused"}} })
	require.NoError(t, err)
	do := func(f history.F) history.Event { return c.Client().Do(t.Context(), workload.Op{F: f, Node: "n1"}) }
	require.Equal(t, history.Int(7), do(history.Dequeue).Value)
	require.Equal(t, history.ErrorImpossible+": no such table", do(history.Read).Error)
}
