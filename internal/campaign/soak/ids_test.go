package soak

import (
	"context"
	"encoding/json"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/cluster"
	"coup/history"
	"coup/internal/run/runner"
	"coup/systems"
	"coup/systems/inprocess"
	"coup/workload"
)

// Catches a memory that grows with the soak, one that forgets the latest or all early IDs, and a false repetition.
func TestRememberedIDsAreBoundedAndSpanTheSoak(t *testing.T) {
	var m idMemory
	repeats := func(from, to, window int) (n int) {
		for id := from; id < to; id++ {
			if _, again := m.add(history.Event{F: history.Generate, Key: "k", Value: history.Int(id)}, window, 0); again {
				n++
			}
		}
		return n
	}
	const generated = 2 * maxIDs
	require.Zero(t, repeats(0, generated, 1))
	require.LessOrEqual(t, len(m.IDs), maxIDs)
	require.Zero(t, repeats(generated-10, generated, 1), "the window's own checker reports these")
	stored, err := json.Marshal(m)
	require.NoError(t, err)
	m = idMemory{}
	require.NoError(t, json.Unmarshal(stored, &m))
	require.Equal(t, 1000, repeats(generated-1000, generated, 2))
	require.InDelta(t, 1000>>m.Level, repeats(0, 1000, 2), 60)
	_, again := m.add(history.Event{F: history.Generate, Key: "another", Value: history.Int(generated - 1)}, 3, 0)
	require.False(t, again, "another key may have a sequence of its own")
}

// sequences is a system that generates one sequence of IDs for each key.
type sequences struct {
	*inprocess.Registers
	mu   sync.Mutex
	last map[string]history.Int
}

func (s *sequences) Connect(systems.Settings, func() []cluster.Node) (systems.Connection, error) {
	return s, nil
}
func (s *sequences) Client() workload.Client { return s }

func (s *sequences) Do(_ context.Context, op workload.Op) history.Event {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last[op.Key]++
	done := op.Invocation(0)
	done.Type, done.Value = history.OK, s.last[op.Key]
	return done
}

// Catches a soak that does not compare the IDs of different windows, and one that accuses a sequence per key.
func TestIDsAreUniqueAcrossWindows(t *testing.T) {
	for _, want := range []record.Verdict{record.Pass, record.Violation} {
		t.Run(string(want), func(t *testing.T) {
			t.Parallel()
			ctx, interrupt := context.WithCancel(t.Context())
			defer interrupt()
			o, store := shortWindows(t), &sequences{Registers: inprocess.NewRegisters(), last: map[string]history.Int{}}
			o.Duration, o.Workload = time.Hour, "unique-ids"
			report, err := Soak{
				Setup: runner.Setup{Options: o, System: store, Observer: runner.Silent{},
					Start: func(context.Context, cluster.Options) (cluster.Cluster, error) { return inprocess.Cluster{}, nil }},
				Window: time.Second,
				WindowEnded: func(w Window) {
					if w.Number == 2 {
						interrupt()
					} else if want == record.Violation {
						clear(store.last)
					}
				},
			}.Run(ctx, t.Context())
			require.NoError(t, err)
			require.Equal(t, want, report.Windows[1].Verdict, "%v", report.Reasons)
			if want == record.Violation {
				require.Contains(t, report.Reasons[0].Text, "had received the same ID in window 1")
				again, err := Check(t.Context(), report.Dir)
				require.NoError(t, err)
				require.Equal(t, want, again.Verdict, "the record holds the evidence")
			}
		})
	}
}
