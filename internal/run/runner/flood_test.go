package runner

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/history"
	"coup/systems"
	"coup/workload"
)

type unlimited struct{ *misbehaving }

func (s unlimited) FloodClient() workload.Client { return s }

// Catches a flood that waits for a leader that cannot commit, until that leader has stepped down.
func TestAFloodReachesALeaderBeforeItStepsDown(t *testing.T) {
	const leads = 900 * time.Millisecond
	for _, limited := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			begun := time.Now()
			var logged atomic.Int64
			system := &misbehaving{do: func(ctx context.Context, op workload.Op, _ func() history.Event) history.Event {
				if time.Since(begun) < leads && op.Node == "n2" && op.Key == "k0" {
					logged.Add(1)
				}
				return timeOut(ctx, op)
			}}
			var nodes systems.Connection = unlimited{system}
			if limited {
				nodes = system
			}
			clients := NewClients(t.Context(), time.Second, system.Client)
			defer clients.Close()
			control := &workloadControl{flooder: newFlooder(clients, nodes, Defaults(), 0)}
			require.Equal(t, floodWrites, control.Flood(t.Context(), "n2"))
			require.EqualValues(t, floodWrites, logged.Load())
		})
	}
}

// Catches a successor that gets more writes than the flooded leader has accepted.
func TestRefusedWritesOfAFloodDoNotCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		system := &misbehaving{do: func(ctx context.Context, op workload.Op, _ func() history.Event) history.Event {
			if op.Value.(history.Int) > 300 {
				return history.Event{Type: history.Fail}
			}
			return timeOut(ctx, op)
		}}
		clients := NewClients(t.Context(), time.Second, system.Client)
		defer clients.Close()
		control := &workloadControl{flooder: newFlooder(clients, system, Defaults(), 0)}
		require.Equal(t, 300, control.Flood(t.Context(), "n1"))
	})
}

func TestOnlyRegistersWithSmallValuesHaveFloods(t *testing.T) {
	require.Nil(t, newFlooder(nil, nil, Options{Workload: "set"}, 0))
	require.Nil(t, newFlooder(nil, nil, Options{ValueSize: 2 * maxFloodValue}, 0))
}

func TestLargeWritesRespectTheLimitOfTheSystem(t *testing.T) {
	for limit, want := range map[int]int{0: 0, 2000: 2000, workload.MaxValueSize: largeValue} {
		synctest.Test(t, func(t *testing.T) {
			var bytes atomic.Int64
			system := &misbehaving{do: func(ctx context.Context, op workload.Op, _ func() history.Event) history.Event {
				bytes.Add(int64(len(op.Value.(history.Text))))
				return timeOut(ctx, op)
			}}
			clients := NewClients(t.Context(), time.Second, system.Client)
			defer clients.Close()
			control := &workloadControl{flooder: newFlooder(clients, system, Defaults(), limit)}
			control.FloodBytes(t.Context(), "n1")
			require.EqualValues(t, largeWrites*want, bytes.Load())
		})
	}
}
