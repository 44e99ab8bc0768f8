package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/prometheus/procfs"

	"coup/cluster"
	"coup/raftnode/api"
	"coup/raftnode/client"
	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
)

const (
	snapshotValue   = 2048 // value size in bytes
	snapshotClients = 8    // clients that write during the transfer
)

// sending loads m.snapshot MiB into three nodes, and adds a fourth node while clients write.
func (m *measurer) sending(ctx context.Context) error {
	return m.with(ctx, m.raftnodeOver("HTTP", "http", nil), 3, func(c *running) error {
		l := load{keys: m.snapshot << 20 / snapshotValue, valueSize: snapshotValue, duration: m.load.duration}
		if err := l.preload(ctx, c); err != nil {
			return err
		}
		printProgress("%d values written", l.keys)
		without, err := m.cell(ctx, c, l, cell{3, snapshotClients, write})
		if err != nil {
			return err
		}
		return m.transfer(ctx, c, l, without)
	})
}

// transfer adds the fourth node and reports the cost of sending it a snapshot.
func (m *measurer) transfer(ctx context.Context, c *running, l load, without measurement) error {
	leader, err := c.leader(ctx)
	if err != nil {
		return err
	}
	connections, closing, err := c.connectLeader(ctx, snapshotClients)
	defer closing()
	if err != nil {
		return err
	}
	newcomer, err := c.Add(ctx, "")
	if err != nil {
		return err
	}
	asked, err := client.New(c.urls("http"), client.Options{Timeout: askBound})
	if err != nil {
		return err
	}
	defer asked.Close()
	// status waits until a node's status satisfies right.
	status := func(of string, right func(api.Status) bool) (s api.Status, err error) {
		err = until(ctx, pollInterval, func(ctx context.Context) (err error) {
			if s, err = asked.Status(ctx, of); err == nil && !right(s) {
				err = fmt.Errorf("%s is %s, with a snapshot up to %d, and has applied %d of %d", of, s.Phase,
					s.Snapshot, s.Applied, s.Commit)
			}
			return err
		})
		return s, err
	}
	if _, err := status(newcomer.ID, func(s api.Status) bool { return s.Phase == api.PhaseOutside }); err != nil {
		return err
	}
	now, err := asked.Status(ctx, leader.ID)
	if err != nil {
		return err
	}
	// Make the leader snapshot everything written so far and compact most of its log.
	before, err := status(leader.ID, func(s api.Status) bool {
		if s.Snapshot < now.Applied || s.First <= now.Applied/2 {
			_, _ = asked.TakeSnapshot(ctx, leader.ID) // rejected while a snapshot is in progress
			return false
		}
		return true
	})
	if err != nil {
		return err
	}
	resident := [][]string{{"resident MB", "before", "peak during the transfer", "increase"}}
	var held [2]procfs.ProcStatus // memory usage before the transfer
	for i, n := range []cluster.Node{leader, newcomer} {
		if held[i], err = c.memory(ctx, n.ID); err != nil {
			return err
		}
	}
	var took, restored time.Duration
	during, err := c.measure(ctx, func(during *measurement) error {
		writing, stop := context.WithCancel(ctx)
		defer stop()
		written := make(chan error, 1)
		begun := time.Now()
		go func() {
			written <- l.runClients(ctx, connections, func() bool { return writing.Err() == nil }, write, during.latency)
		}()
		_, err := asked.Change(ctx, leader.ID, confchange.Change{
			Op: confchange.AddLearner, Node: raft.NodeID(newcomer.ID),
			Address: newcomer.Address,
		})
		if err == nil {
			_, err = status(newcomer.ID, func(s api.Status) bool { return s.Snapshot > 0 })
			took = time.Since(begun)
		}
		if err == nil {
			_, err = status(newcomer.ID,
				func(s api.Status) bool { return s.Applied >= s.Snapshot && s.Applied+1000 >= s.Commit })
			restored = time.Since(begun)
		}
		stop()
		return errors.Join(err, <-written)
	})
	if err != nil {
		return err
	}
	for i, n := range []cluster.Node{leader, newcomer} {
		now, err := c.memory(ctx, n.ID)
		if err != nil {
			return err
		}
		before, most := float64(held[i].VmRSS), float64(now.VmHWM)
		resident = append(resident, []string{[]string{"sender", "receiver"}[i], megabytes(before), megabytes(most),
			megabytes(most - before)})
	}
	after, err := asked.Status(ctx, leader.ID)
	if err != nil {
		return err
	}
	writes := [][]string{{"writes", "ops/s", "p50 ms", "p99 ms", "longest ms"}}
	for i, one := range []measurement{without, during} {
		writes = append(writes, []string{[]string{"without a transfer", "during it"}[i], whole(one.perSecond()),
			hundredths(one.quantile(50)), hundredths(one.quantile(99)), hundredths(one.quantile(100))})
	}
	return m.printResults("snapshot", fmt.Sprintf(`Three nodes on one machine hold %d MiB in values of %d bytes. A fourth is added while %d clients overwrite them. The
snapshot arrived after %.1f s. The node had restored it and caught up after %.1f s. There were %d elections in that time.
%s.
`, m.snapshot, snapshotValue, snapshotClients, took.Seconds(), restored.Seconds(), after.Term-before.Term,
		m.machine), writes, resident)
}
