package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
	"golang.org/x/sync/errgroup"
)

// A cell is one benchmark configuration: a cluster size, a number of clients and an operation.
type cell struct {
	nodes, clients int
	operation      string // write or read
}

const (
	write = "write"
	read  = "read"
)

// load holds the workload parameters common to all cells.
type load struct {
	keys, valueSize int
	duration        time.Duration
}

const (
	operationBound = 5 * time.Second
	preloaders     = 32 // number of clients that preload the keys
	attempts       = 3  // attempts to measure a cell without an error
)

func key(n int) string { return fmt.Sprintf("key-%08d", n) }

// text returns random printable text, so that no product benefits from compression.
func text(r *rand.Rand, size int) string {
	const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_"
	b := make([]byte, size)
	for i := range b {
		b[i] = letters[r.IntN(len(letters))]
	}
	return string(b)
}

// preload writes every key once.
func (l load) preload(ctx context.Context, c *running) error {
	connections, closing, err := c.connectLeader(ctx, preloaders)
	defer closing()
	if err != nil {
		return err
	}
	return spread(ctx, preloaders, l.keys, func(ctx context.Context, n int) error {
		ctx, cancel := context.WithTimeout(ctx, operationBound)
		defer cancel()
		return connections[n%len(connections)].write(ctx, key(n),
			text(rand.New(rand.NewPCG(0, uint64(n))), l.valueSize))
	})
}

// spread calls do count times, at most atOnce at a time. The first error cancels the context of the other calls.
func spread(ctx context.Context, atOnce, count int, do func(ctx context.Context, n int) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(atOnce)
	for n := range count {
		group.Go(func() error { return do(ctx, n) })
	}
	return group.Wait()
}

// connectLeader returns one connection to the leader per client. Clients may share connections; see product.shared.
func (c *running) connectLeader(ctx context.Context, clients int) (all []connection, closing func(), err error) {
	leader, err := c.leader(ctx)
	own := c.product.connections(clients)
	closing = func() {
		for _, to := range all[:min(own, len(all))] {
			_ = to.Close()
		}
	}
	for i := 0; i < clients && err == nil; i++ {
		if i >= own {
			all = append(all, all[i%own])
			continue
		}
		var to connection
		if to, err = c.product.connect(leader); err == nil {
			all = append(all, to)
		}
	}
	return all, closing, err
}

// cell measures one cell, and retries if an operation fails. A failure means that the leader was lost, so the result
// would not reflect throughput.
func (m *measurer) cell(ctx context.Context, c *running, l load, what cell) (measured measurement, err error) {
	for range attempts {
		if measured, err = m.once(ctx, c, l, what); err == nil || ctx.Err() != nil {
			return measured, err
		}
	}
	return measured, fmt.Errorf("%s, %d nodes, %ss of %d clients: %w", c.product.label, what.nodes, what.operation,
		what.clients, err)
}

func (m *measurer) once(ctx context.Context, c *running, l load, what cell) (measured measurement, err error) {
	connections, closing, err := c.connectLeader(ctx, what.clients)
	defer closing()
	if err == nil { // warm up: make every client connect first
		err = l.runClients(ctx, connections, func() bool { return false }, read, newHistogram())
	}
	if err != nil {
		return measured, err
	}
	profiled := m.profile(ctx, c, what)
	measured, err = c.measure(ctx, func(m *measurement) error {
		begun := time.Now()
		return l.runClients(ctx, connections, func() bool { return time.Since(begun) < l.duration },
			what.operation, m.latency)
	})
	return measured, errors.Join(err, profiled())
}

// runClients runs one closed-loop client per connection. Each performs at least one operation, and continues while more
// returns true.
func (l load) runClients(ctx context.Context, connections []connection, more func() bool, operation string,
	all *hdrhistogram.Histogram) error {
	var mu sync.Mutex // guards all
	var clients errgroup.Group
	for i, to := range connections {
		clients.Go(func() (err error) {
			own := newHistogram()
			random := rand.New(rand.NewPCG(1, uint64(i)))
			value := text(random, l.valueSize)
			for n := 0; err == nil && (n == 0 || more()); n++ {
				bounded, cancel := context.WithTimeout(ctx, operationBound)
				begun := time.Now()
				err = l.operate(bounded, to, operation, key(random.IntN(l.keys)), value)
				took := time.Since(begun)
				cancel()
				if err == nil {
					err = own.RecordValue(max(1, took.Microseconds()))
				}
			}
			mu.Lock()
			defer mu.Unlock()
			all.Merge(own)
			return err
		})
	}
	return clients.Wait()
}

func (l load) operate(ctx context.Context, c connection, operation, key, value string) error {
	if operation == write {
		return c.write(ctx, key, value)
	}
	got, err := c.read(ctx, key)
	if err == nil && len(got) != l.valueSize {
		err = fmt.Errorf("%s has %d bytes, but %d were written", key, len(got), l.valueSize)
	}
	return err
}

// profilerPort is the port of raftnode's pprof endpoint, if profiling is enabled.
const profilerPort = 6060

// profile starts a CPU profile of the leader for the duration of a cell, if profiling is enabled. The returned function
// waits until the profile has been saved for "go tool pprof".
func (m *measurer) profile(ctx context.Context, c *running, what cell) (done func() error) {
	if !slices.Contains(c.product.arguments, "--pprof") {
		return func() error { return nil }
	}
	ended := make(chan error, 1)
	go func() {
		leader, err := c.leader(ctx)
		if err == nil {
			name := fmt.Sprintf("%s-%d-%d-%s.pb.gz", c.product.label, what.nodes, what.clients, what.operation)
			err = fetch(fmt.Sprintf("http://%s:%d/debug/pprof/profile?seconds=%d", leader.Address, profilerPort,
				max(1, int(m.load.duration/time.Second))), filepath.Join(m.profiles, name))
		}
		ended <- err
	}()
	return func() error { return <-ended }
}

// fetch downloads a URL to a file.
func fetch(url, path string) error {
	response, err := http.Get(url)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s returned %s", url, response.Status)
	}
	if err != nil {
		return err
	}
	return os.WriteFile(path, content, 0o644)
}
