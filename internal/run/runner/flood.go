package runner

import (
	"cmp"
	"context"
	"io"
	"sync"
	"time"

	"coup/history"
	"coup/internal/nemesis/oncut"
	"coup/nemesis"
	"coup/nemesis/strategy"
	"coup/systems"
	"coup/workload"
)

const (
	// floodWrites is the size of a flood. With the other connections, it stays below the usual limit of 1,024 files.
	floodWrites = 800
	// floodTimeout is how long each write waits. It only has to reach the leader's log.
	floodTimeout = 2 * time.Second
	// maxFloodValue is the largest Options.ValueSize with which a run has floods, in bytes.
	maxFloodValue = 1 << 10
)

// A flooder sends the writes of strategy.Flood. They are part of the fault, and not of the history: they all go to a
// key that no client reads, so they cost the checkers nothing.
type flooder struct {
	clients *Clients
	connect func() workload.Client
	key     string
}

// newFlooder returns nil if the run cannot have floods.
func newFlooder(clients *Clients, nodes systems.Connection, o Options) *flooder {
	current := func() systems.Connection {
		if c, renews := nodes.(*renewable); renews {
			return c.current
		}
		return nodes
	}
	_, can := current().(systems.Flooder)
	if !can || cmp.Or(o.Workload, workload.Default) != workload.Default || o.ValueSize > maxFloodValue {
		return nil
	}
	return &flooder{clients: clients, key: cmp.Or(o.KeyPrefix, "k") + "0", // the workload counts from 1
		connect: func() workload.Client { return current().(systems.Flooder).FloodClient() }}
}

// attach returns the context for an injection. If that asks for a flood, its first cut starts one. f may be nil.
func (f *flooder) attach(ctx context.Context, planned nemesis.Planned) context.Context {
	if f == nil || planned.Load != string(strategy.Flood) {
		return ctx
	}
	var once sync.Once
	return oncut.Attach(ctx, func(targets []string) {
		if len(targets) == 1 {
			once.Do(func() { f.flood(targets[0]) })
		}
	})
}

// flood sends the writes in the background.
func (f *flooder) flood(node string) {
	for n := range floodWrites {
		client := f.connect()
		op := workload.Op{F: history.Write, Key: f.key, Value: history.Int(n + 1), Node: node}
		f.clients.workers.Go(func() {
			if held, holds := client.(io.Closer); holds {
				defer held.Close()
			}
			ctx, cancel := context.WithTimeout(f.clients.ended, floodTimeout)
			defer cancel()
			f.clients.callWithin(ctx, client, op)
		})
	}
}
