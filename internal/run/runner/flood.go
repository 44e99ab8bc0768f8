package runner

import (
	"cmp"
	"context"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"coup/history"
	"coup/nemesis/liveness"
	"coup/systems"
	"coup/workload"
)

const (
	// floodWrites is the size of a flood. With the other connections, it stays below the usual limit of 1,024 files.
	floodWrites = 800
	// floodTime bounds a flood, and fillTime the writes to the successor.
	floodTime, fillTime = 1500 * time.Millisecond, 4 * time.Second
	// abandonAfter is how long a write of a flood waits if the system has few clients. It only has to reach the log.
	abandonAfter = 10 * time.Millisecond
	// maxFloodValue is the largest Options.ValueSize with which a run has floods, in bytes.
	maxFloodValue = 1 << 10
	// FloodBytes sends largeWrites values of up to largeValue bytes, and abandons each after largeTime.
	largeWrites, largeValue = 8, 64 << 10
	largeTime               = 300 * time.Millisecond
)

// A flooder sends the writes of a liveness.Writer. They all go to a key that no client reads, so they cost the checkers
// nothing.
type flooder struct {
	clients *Clients
	nodes   systems.Connection
	writers int // how many requests every system can have open
	key     string
	large   int // the size of a large value in bytes; 0 if the run has none
}

// newFlooder returns nil if the run cannot have floods. maxValueSize is 0 if its values do not vary in size.
func newFlooder(clients *Clients, nodes systems.Connection, o Options, maxValueSize int) *flooder {
	if cmp.Or(o.Workload, workload.Default) != workload.Default || o.ValueSize > maxFloodValue {
		return nil
	}
	if c, renews := nodes.(*renewable); renews {
		nodes = c.current
	}
	key := cmp.Or(o.KeyPrefix, "k") + "0" // the workload counts from 1
	return &flooder{clients: clients, nodes: nodes, writers: o.Concurrency, key: key, large: min(maxValueSize, largeValue)}
}

var _ liveness.Writer = (*laneView)(nil)

// CanFlood implements liveness.Writer.
func (w *workloadControl) CanFlood() bool { return w != nil && w.flooder != nil }

// Flood implements liveness.Writer.
func (w *workloadControl) Flood(ctx context.Context, node string) int {
	ctx, cancel := context.WithTimeout(ctx, floodTime)
	defer cancel()
	if _, unlimited := w.flooder.nodes.(systems.Flooder); unlimited {
		return w.flooder.write(ctx, node, floodWrites, floodWrites, floodTime)
	}
	return w.flooder.write(ctx, node, floodWrites, w.flooder.writers, abandonAfter)
}

// FloodBytes implements liveness.Writer.
func (w *workloadControl) FloodBytes(ctx context.Context, node string) int {
	if !w.CanFlood() || w.flooder.large == 0 {
		return 0
	}
	var all sync.WaitGroup
	count := min(largeWrites, w.flooder.writers)
	for n := range int64(count) {
		value := history.Text(workload.EncodeValue(n+1, w.flooder.large))
		op := workload.Op{F: history.Write, Key: w.flooder.key, Value: value, Node: node}
		all.Go(func() { w.flooder.send(ctx, op, largeTime) })
	}
	all.Wait()
	return count
}

// Fill implements liveness.Writer.
func (w *workloadControl) Fill(ctx context.Context, leader string, count int) {
	ctx, cancel := context.WithTimeout(ctx, fillTime)
	defer cancel()
	w.flooder.write(ctx, leader, count, w.flooder.writers, fillTime)
}

// write sends count writes through some writers at once, until ctx is done. It returns how many were not refused.
func (f *flooder) write(ctx context.Context, node string, count, writers int, timeout time.Duration) int {
	var sent, accepted atomic.Int64
	var all sync.WaitGroup
	for range writers {
		all.Go(func() {
			for n := sent.Add(1); n <= int64(count) && ctx.Err() == nil; n = sent.Add(1) {
				op := workload.Op{F: history.Write, Key: f.key, Value: history.Int(n), Node: node}
				if f.send(ctx, op, timeout) != history.Fail {
					accepted.Add(1)
				}
			}
		})
	}
	all.Wait()
	return int(accepted.Load())
}

// send uses a new client, because one whose write has an unknown outcome is never used again.
func (f *flooder) send(ctx context.Context, op workload.Op, timeout time.Duration) history.Type {
	var client workload.Client
	if own, has := f.nodes.(systems.Flooder); has {
		client = own.FloodClient()
	} else {
		client = f.nodes.Client()
	}
	if held, holds := client.(io.Closer); holds {
		defer held.Close()
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return f.clients.callWithin(ctx, client, op).Type
}
