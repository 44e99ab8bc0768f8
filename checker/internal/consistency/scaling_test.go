//go:build unix

package consistency

import (
	"fmt"
	"math/rand/v2"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/guarantee"
	"coup/checker/record"
	"coup/history"
)

var scaled = []string{"stale-reads=1s", "monotonic-reads,read-your-writes", "eventual", "failover-loss=1s"}

// longHistory returns n operations of ten clients that satisfy a guarantee, but are not linearizable. Each key gets
// perKey of them. A guarantee that allows a loss gets one after every 2,000 operations.
func longHistory(g guarantee.Guarantee, set bool, n, perKey int) Input {
	const clients, tick = 10, time.Millisecond
	random := rand.New(rand.NewPCG(1, 2))
	ops, spans := make([]history.Op, n), []record.Span(nil)
	var log []history.Value
	var known [clients]int // how much of the log each client has seen
	key, now := "", time.Duration(0)
	for i := range ops {
		if now += tick; i%perKey == 0 {
			key, log, known = fmt.Sprint("k", i), nil, [clients]int{}
		}
		if g.AllowsLoss() && i%2000 == 1950 {
			spans = append(spans, record.Span{From: now - 5*tick, To: now})
			log, now = log[:max(0, len(log)-5)], now+tick
		}
		client := i % clients
		op := history.Op{Index: int64(i), Process: client, Key: key, F: history.Read, Invoke: now, Return: now + 3*tick,
			Outcome: history.OK}
		if random.IntN(2) == 0 {
			if op.F, op.In = history.Write, history.Int(i); set {
				op.F = history.Add
			} else if len(log) > 0 && random.IntN(2) == 0 {
				op.F, op.In = history.CAS, history.Pair{int64(log[len(log)-1].(history.Int)), int64(i)}
			}
			log = append(log, history.Int(i))
			known[client] = len(log)
		} else {
			if known[client] = max(known[client], len(log)-random.IntN(8)); !g.StaleReads.Allowed {
				known[client] = len(log)
			}
			if set {
				op.Out = history.ListOf(log[:known[client]]...)
			} else if known[client] > 0 {
				op.Out = log[known[client]-1]
			}
		}
		ops[i] = op
	}
	if set {
		return Input{Sets: ops, Windows: Given(spans, nil, g)}
	}
	return Input{Registers: ops, Windows: Given(spans, nil, g)}
}

// Catches a benchmark that measures an early exit.
func TestLongHistoriesAreValidButNotLinearizable(t *testing.T) {
	for _, declaration := range scaled {
		for _, set := range []bool{false, true} {
			g := parse(t, declaration)
			r := Check(t.Context(), longHistory(g, set, 6000, 200), g)
			require.Empty(t, r.Told, declaration)
			require.Empty(t, r.Unknown, declaration)
			require.NotContains(t, r.Measured.Held, guarantee.Linearizable, declaration)
		}
	}
}

// BenchmarkScaling checks 20,000 operations and ten times as many, and reports the ratio of the best times. The keys
// change as in coup's workloads, or all operations are on one register.
func BenchmarkScaling(b *testing.B) {
	const small = 20_000
	for _, declaration := range scaled {
		for _, shape := range []string{"registers", "sets", "one-register"} {
			b.Run(declaration+"/"+shape, func(b *testing.B) {
				g, perKey := parse(b, declaration), 200
				if shape == "one-register" {
					perKey = 10 * small
				}
				set := shape == "sets"
				inputs := [2]Input{longHistory(g, set, small, perKey), longHistory(g, set, 10*small, perKey)}
				best := [2]time.Duration{time.Hour, time.Hour}
				for b.Loop() {
					for i, times := range [2]int{10, 1} { // the same work, so that both get their share of garbage collection
						begun := cpuTime()
						for range times {
							require.Empty(b, Check(b.Context(), inputs[i], g).Told)
						}
						best[i] = min(best[i], (cpuTime()-begun)/time.Duration(times))
					}
				}
				b.ReportMetric(float64(best[1])/float64(best[0]), "times-as-long")
				b.ReportMetric(float64(best[1])/(10*small), "ns/operation")
			})
		}
	}
}

// cpuTime returns the CPU time that the process has used. Unlike elapsed time, it does not depend on other processes.
func cpuTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // it fails only for invalid arguments
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
