package sim

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/history"
	"coup/internal/run/runner"
	"coup/workload"
)

// Catches clients that wait forever, either for unresponsive nodes or in a simulation that has ended.
func TestAnOperationEnds(t *testing.T) {
	w, err := New(Options{Seed: 1, Nodes: 3, Workload: "log"})
	require.NoError(t, err)
	defer w.Close()
	require.NoError(t, w.Settle())
	ask := func(process int, f history.F, value history.Value) (e *history.Event) {
		e = &history.Event{}
		w.Submit(workload.Op{Process: process, F: f, Key: "k", Value: value, Node: "n1"},
			func(c runner.Completion) { *e = c.Event })
		return e
	}
	within := func() { (&game{world: w}).within(2 * w.options.OpTimeout) }

	appended := ask(0, history.Append, history.Int(7))
	within()
	require.Equal(t, history.OK, appended.Type, appended.Error)
	read := ask(0, history.Read, nil)
	within()
	require.Equal(t, history.ListOf(history.Int(7)), read.Value)

	for _, n := range w.nodes {
		w.pause(n, &n.frozen)
	}
	begun := w.Now()
	appended, read = ask(0, history.Append, history.Int(8)), ask(1, history.Read, nil)
	within()
	require.Equal(t, history.Info, appended.Type)
	require.Equal(t, history.Fail, read.Type)
	require.Equal(t, begun+w.options.OpTimeout, appended.Time)

	before := runtime.NumGoroutine()
	ask(2, history.Append, history.Int(9))
	require.Equal(t, before, runtime.NumGoroutine(), "one of the two that are free does it")
	w.Close()
	require.Equal(t, before-2, runtime.NumGoroutine())
}
