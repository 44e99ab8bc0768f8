package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"coup/cluster"
	"coup/raftnode/api"
	"coup/raftnode/client"
)

// starting measures how long a single node takes to restart after SIGKILL, for each number of keys in m.starts.
func (m *measurer) starting(ctx context.Context) error {
	rows := [][]string{{"keys", "on disk", "first stale read", "first linearizable read", "CPU time", "resident"}}
	for _, keys := range m.starts {
		err := m.with(ctx, m.raftnodeOver("HTTP", "http", nil), 1, func(c *running) error {
			row, err := c.startOn(ctx, keys, m.load.valueSize, m.rounds)
			rows = append(rows, row)
			printProgress("%s", row)
			return err
		})
		if err != nil {
			return fmt.Errorf("%d keys: %w", keys, err)
		}
	}
	return m.printResults("start", fmt.Sprintf(`A single node starts after SIGKILL. Keys have %d bytes and values %d, medians of %d starts. The CPU time
includes the first linearizable read, for which the node must be elected. %s.
`, len(key(0)), m.load.valueSize, m.rounds, m.machine), rows)
}

// startOn loads a single-node cluster with keys, kills and restarts the node the given number of times, and returns a
// table row.
func (c *running) startOn(ctx context.Context, keys, valueSize, times int) (row []string, err error) {
	node := c.Nodes()[0].ID
	asked, err := client.New(c.urls("http"), client.Options{Timeout: -1})
	if err != nil {
		return nil, err
	}
	defer asked.Close()
	if err := fill(ctx, asked, node, keys, valueSize); err != nil {
		return nil, err
	}
	stale, linearizable, cpu := newHistogram(), newHistogram(), newHistogram()
	var used measurement
	for range times {
		if err := c.Kill(ctx, node); err != nil {
			return nil, err
		}
		begun := time.Now()
		if err := c.Restart(ctx, node); err != nil {
			return nil, err
		}
		for _, first := range []struct {
			read func(context.Context, string, string) (client.Result, error)
			took *hdrhistogram.Histogram
		}{{asked.Stale, stale}, {asked.Read, linearizable}} {
			err := until(ctx, 5*time.Millisecond, func(ctx context.Context) error {
				found, err := first.read(ctx, node, key(keys-1))
				if err == nil && !found.Found {
					err = fmt.Errorf("%s is absent", key(keys-1))
				}
				return err
			})
			if err = errors.Join(err, first.took.RecordValue(time.Since(begun).Microseconds())); err != nil {
				return nil, err
			}
		}
		if used, err = c.used(ctx); err == nil {
			err = cpu.RecordValue(used.cpu.Microseconds())
		}
		if err != nil {
			return nil, err
		}
	}
	// The node may delete files while du runs, which makes du print errors.
	size, err := c.Command(ctx, node, func(l cluster.Launch) []string {
		return []string{"sh", "-c", `du -s --block-size=1MB "$0" | cut -f1`, l.Data}
	})
	row = []string{fmt.Sprint(keys), strings.TrimSpace(size) + " MB"}
	for _, took := range []measurement{{latency: stale}, {latency: linearizable}, {latency: cpu}} {
		row = append(row, hundredths(took.quantile(50)/1e3)+" s")
	}
	return append(row, megabytes(float64(used.rss))+" MB"), err
}

// Concurrency and batch size of fill.
const (
	fillers = 8
	batch   = 1000 // keys per transaction
)

// fill writes the keys in transactions, which is much faster than individual writes.
func fill(ctx context.Context, asked *client.Client, node string, keys, valueSize int) error {
	return spread(ctx, fillers, (keys+batch-1)/batch, func(ctx context.Context, i int) error {
		random := rand.New(rand.NewPCG(1, uint64(i)))
		var t api.TransactionRequest
		for n := i * batch; n < min((i+1)*batch, keys); n++ {
			name, value := key(n), text(random, valueSize)
			t.Then = append(t.Then, api.Operation{Put: &name, Value: &value})
		}
		// A new cluster accepts transactions only once it knows that all members support them. Retrying is safe because
		// the writes are idempotent.
		return until(ctx, pollInterval,
			func(ctx context.Context) error { _, err := asked.Transact(ctx, node, t); return err })
	})
}
