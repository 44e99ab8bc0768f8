package runner

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/history"
	"coup/nemesis"
	"coup/workload"
)

// waits records what the progress lines say about the first fault.
type waits struct {
	Silent
	first time.Duration // when one named a cause
	cause string
	notes []string
}

func (w *waits) Progress(p Progress) {
	if w.cause == "" {
		w.first, w.cause = p.Now, p.Waiting
	}
}

func (w *waits) Note(_ time.Duration, text string) { w.notes = append(w.notes, text) }

func TestTheProgressNamesWhatHoldsBackTheFirstFault(t *testing.T) {
	for name, c := range map[string]struct {
		refusers []string // of cas
		cause    string
	}{
		"all nodes swap":        {},
		"only the leader swaps": {refusers: []string{"n2", "n3"}},
		"one node cannot swap":  {refusers: []string{"n3"}, cause: "cas .* at n3"},
	} {
		w, o, seen, recorded := newFakeWorld(), testOptions(), new(waits), new(memoryRecorder)
		w.refuses = func(op workload.Op) bool { return op.F == history.CAS && slices.Contains(c.refusers, op.Node) }
		fault := &fakeFault{name: "stop", world: w}
		l := newLoop(w, o, subject{nodes: w.nodes}, []nemesis.Fault{fault.fault()}, recorded, seen)
		l.run()
		due := o.Spec([]nemesis.Fault{fault.fault()}).Plan()[0].At + l.timeline.Load
		if c.cause == "" {
			require.Less(t, recorded.faults[0].Start, due+time.Second, name)
			require.Empty(t, seen.notes, name)
			require.Empty(t, l.missed, name)
			continue
		}
		require.Regexp(t, c.cause, seen.cause)
		require.Less(t, seen.first, due+time.Second)
		require.Contains(t, seen.notes[0], "the first fault is waiting")
	}
}
