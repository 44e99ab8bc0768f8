// Package bench measures the throughput of a cluster without faults, and the overhead of coup itself.
package bench

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"coup/cluster"
	"coup/history"
	"coup/internal/format"
	"coup/internal/run/runner"
	"coup/systems"
	"coup/workload"
)

// Options describe a measurement of a cluster.
type Options struct {
	System    systems.System
	Nodes     int
	Clients   int           // each starts its next operation as soon as the previous one completes
	Duration  time.Duration // per phase; the phases are writes, then reads
	ValueSize int           // in bytes; 0 writes integers instead of strings
	Timeout   time.Duration // per operation
	Binary    string
	Dir       string // for logs
}

// A startFunc starts a cluster in some environment.
type startFunc = func(context.Context, cluster.Options) (cluster.Cluster, error)

// A measurement is the result of one phase.
type measurement struct {
	Operation string
	OK        int
	Failed    int
	PerSecond float64
	P50, P99  time.Duration
	took      time.Duration
}

// The range of the latency histogram, in microseconds, and its precision in significant digits.
const (
	shortestLatency = 1
	longestLatency  = int64(time.Minute / time.Microsecond)
	latencyDigits   = 3
)

// measureCluster measures the throughput and latency of a cluster without faults: first writes to distinct keys, each
// synced to disk, then linearizable reads of those keys. It removes the cluster even if it fails.
func measureCluster(ctx context.Context, o Options, start startFunc,
	observer runner.Observer) (measured []measurement, err error) {
	name := runner.ResourceName("bench", time.Now())
	begun := time.Now()
	step := "start " + format.Of(o.Nodes, "node")
	c, err := start(ctx, cluster.Options{
		Run: name, Nodes: o.Nodes, Software: o.System, Binary: o.Binary, Dir: o.Dir, PlainDisks: true,
		Progress: func(text string) { observer.Step(runner.Step{Name: step, Detail: text, State: runner.StepUnderWay}) },
	})
	if c != nil {
		defer func() { err = errors.Join(err, runner.CloseCluster(c)) }()
	}
	if err != nil {
		return nil, fmt.Errorf("start the cluster: %w", err)
	}
	observer.Step(runner.Step{Name: step, State: runner.StepDone, Took: time.Since(begun)})
	nodes, err := o.System.Connect(systems.Settings{Timeout: o.Timeout}, c.Nodes)
	if err != nil {
		return nil, err
	}
	defer nodes.Close()
	leader, err := runner.AwaitLeader(ctx, c, nodes)
	if err != nil {
		return nil, errors.Join(err, c.Collect(context.WithoutCancel(ctx), false))
	}
	var value history.Value = history.Int(1)
	if o.ValueSize > 0 {
		value = history.Text(strings.Repeat("x", o.ValueSize))
	}
	written := make([]int, o.Clients)
	clients := make([]workload.Client, o.Clients)
	for i := range clients {
		clients[i] = nodes.Client()
	}
	for _, phase := range []struct {
		name string
		f    history.F
	}{{"write", history.Write}, {"linearizable read", history.Read}} {
		step := fmt.Sprintf("%ss, %d clients", phase.name, o.Clients)
		observer.Step(runner.Step{Name: step, State: runner.StepBegan})
		m := measure(ctx, o, func(ctx context.Context, client, n int) bool {
			op := workload.Op{Process: client, Node: leader, F: phase.f, Key: fmt.Sprintf("bench-%d-%d", client, n)}
			if phase.f == history.Write {
				op.Value, written[client] = value, n+1
			} else {
				op.Key = fmt.Sprintf("bench-%d-%d", client, n%max(1, written[client]))
			}
			return clients[client].Do(ctx, op).Type == history.OK
		})
		if ctx.Err() != nil {
			return nil, fmt.Errorf("interrupted: %w", ctx.Err())
		}
		if m.OK == 0 {
			return nil, errors.Join(fmt.Errorf("no %s succeeded in %v", phase.name, o.Duration),
				c.Collect(context.WithoutCancel(ctx), false))
		}
		observer.Step(runner.Step{Name: step, Detail: fmt.Sprintf("%.0f a second", m.PerSecond), State: runner.StepDone,
			Took: m.took})
		m.Operation = phase.name
		measured = append(measured, m)
	}
	return measured, nil
}

// measure calls do in a loop for each client, concurrently, for o.Duration. do reports whether its operation succeeded.
func measure(ctx context.Context, o Options, do func(ctx context.Context, client, n int) bool) (m measurement) {
	ctx, stop := context.WithTimeout(ctx, o.Duration)
	defer stop()
	var mu sync.Mutex // guards all and m
	all := hdrhistogram.New(shortestLatency, longestLatency, latencyDigits)
	begun := time.Now()
	var clients sync.WaitGroup
	for client := range o.Clients {
		clients.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				bounded, cancel := context.WithTimeout(ctx, o.Timeout)
				asked := time.Now()
				ok := do(bounded, client, n)
				took := time.Since(asked)
				cancel()
				mu.Lock()
				if ok { // the value is clamped to the histogram's range, so recording cannot fail
					_ = all.RecordValue(min(max(took.Microseconds(), shortestLatency), longestLatency))
				} else if ctx.Err() == nil {
					m.Failed++
				}
				mu.Unlock()
			}
		})
	}
	clients.Wait()
	m.OK, m.took = int(all.TotalCount()), time.Since(begun)
	m.PerSecond = float64(m.OK) / m.took.Seconds()
	m.P50 = time.Duration(all.ValueAtQuantile(50)) * time.Microsecond
	m.P99 = time.Duration(all.ValueAtQuantile(99)) * time.Microsecond
	return m
}
