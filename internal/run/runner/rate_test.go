package runner

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/history"
	"coup/workload"
)

func TestTheRateFallsOnlyForASaturatedCluster(t *testing.T) {
	const clients = 10
	for capacity, want := range map[float64]float64{2000: 200, 220: 200, 100: 60, 40: 24, 2: minRate} {
		f := &rateFinder{rate: 200, clients: clients, lower: func(float64, float64) {}}
		var now time.Duration
		for range 2000 {
			// The cluster serves one request at a time, so all clients wait in a queue once it is saturated.
			latency := time.Duration(float64(time.Second) / capacity)
			if f.rate > capacity {
				latency *= clients
			}
			now += time.Duration(float64(time.Second) / min(f.rate, capacity))
			f.completed(workload.Op{}, &history.Op{Outcome: history.OK, Invoke: now - latency, Return: now})
		}
		require.Equal(t, want, f.rate, capacity)
	}
}
