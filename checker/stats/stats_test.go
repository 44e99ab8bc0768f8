package stats

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
)

// Catches incorrect percentiles, counts and gaps.
func TestSummarise(t *testing.T) {
	var ops []history.Op
	for i := range 100 { // latencies of 1 to 100 ms, one every 100 ms starting at 1 s
		ops = append(ops, read(1, 1000+100*i, 1000+100*i+i+1, 1))
	}
	ops = append(ops, write(2, 1000, 1001, 1), failed(write(2, 5000, 5001, 2)), maybeWrite(3, 1000, 3),
		read(4, 25_000, 25_001, 1))
	stats := Summarise(record.Evidence{Ops: ops, Timeline: record.Timeline{Load: at(1000), Quiet: at(21_000),
		Final: at(22_000), End: at(30_000)}})
	require.Equal(t, 104, stats.Invoked)
	require.Equal(t, 102, stats.OK)
	require.InDelta(t, 101.0/20, stats.Throughput, 0.001)
	require.Len(t, stats.Ops, 2, "no cas was invoked")
	reads := stats.Ops[0]
	require.Equal(t, history.Read, reads.F)
	require.InEpsilon(t, at(50), reads.P50, 0.03)
	require.InEpsilon(t, at(99), reads.P99, 0.03)
	require.InEpsilon(t, at(100), reads.Max, 0.01)
	require.Equal(t, OpStats{F: history.Write, Invoked: 3, OK: 1, Fail: 1, Info: 1}, OpStats{
		F: stats.Ops[1].F, Invoked: stats.Ops[1].Invoked, OK: stats.Ops[1].OK, Fail: stats.Ops[1].Fail,
		Info: stats.Ops[1].Info,
	})
	require.Equal(t, record.Span{From: at(11_000), To: at(21_000)}, stats.Gap)

	require.Equal(t, Stats{}, Summarise(record.Evidence{}))
	hour := write(1, 0, int(time.Hour.Milliseconds()), 1)
	require.InEpsilon(t, LongestLatency, Summarise(record.Evidence{Ops: []history.Op{hour}}).Ops[0].Max, 0.01)
}
