package faults

import (
	"context"
	"fmt"
	"strings"
	"time"

	"coup/cluster"
	"coup/internal/catchup"
	"coup/internal/faultspec"
	"coup/nemesis"
	"coup/nemesis/primitive"
	"coup/raftnode/api"
)

// failRead fails every read from one node's disk. A node rarely reads, because most of its data is in memory. The fault
// therefore first writes more data than the store keeps in memory, and then reads it back from the node.
var failRead = unreadable.On(nemesis.Fault{
	Name: "fail-read", Summary: "fail every read on one node with EIO; the node must exit, and restarts later",
	Effect: nemesis.Effect{Files: faultspec.FilesFailedCall, Process: faultspec.ProcessMayExit},
	Details: "A node rarely reads from disk, because most data is in memory. coup therefore first writes eight keys of " +
		"768 KiB, more than the store keeps in memory, and then reads them from the node. If the node serves every read " +
		"for 8 s, the fault is indeterminate. An incorrect response is a violation.",
	Do: func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
		disk, skip := unreadable.Target(s)
		if disk == nil {
			return nil, skip
		}
		b := unreadDisk{disk, adminSession{raftnodes: raftnodesOf(s.Cluster)}}
		outcome := nemesis.Outcome{Result: nemesis.ResultInstalled, Targets: []string{b.Node}}
		err := b.read(ctx, s.Rand, &outcome)
		if err == nil {
			outcome.Processes, err = b.InState(ctx, outcome.Targets, "dead")
		}
		if err == nil {
			_, err = b.nodes.exitLine(ctx, b.Node)
		}
		return nemesis.Compose(s.Cluster, b).Then(func(ctx context.Context, _ *nemesis.Outcome) error {
			_, err := b.write(ctx, "") // replace the large values
			return err
		}), outcome.Unless(err)
	},
})

var unreadable = primitive.DiskFault{Ends: "injected: read"}

// unreadDisk is an active fail-read fault.
type unreadDisk struct {
	*primitive.BrokenDisk
	nodes adminSession
}

const (
	// The fault writes bulkBytes to each of bulkKeys keys, in both the log and the state. The total exceeds a memtable,
	// and the store does not cache what it flushes.
	bulkKeys  = 8
	bulkBytes = 768 << 10
	// coldTime is how long the store may take to flush a memtable.
	coldTime = 8 * time.Second
)

// bulkKey returns a key that no workload uses.
func bulkKey(i int) string { return fmt.Sprintf("bulk-%d", i) }

// write sets all bulk keys. last is the log index of the last write.
func (r unreadDisk) write(ctx context.Context, value string) (last uint64, err error) {
	for i := range bulkKeys {
		err := r.nodes.tryNodes(func(nodes operator, node string) error {
			written, err := nodes.Write(ctx, node, bulkKey(i), value)
			last = max(last, written.Revision)
			return err
		})
		if err != nil {
			return 0, fmt.Errorf("writing %s: %w", bulkKey(i), err)
		}
	}
	return last, nil
}

// read breaks the disk and forces the node to read from it.
func (r unreadDisk) read(ctx context.Context, rng nemesis.Rand, outcome *nemesis.Outcome) (err error) {
	if r.Was, err = r.Breaker.Process(ctx, r.Node); err != nil {
		return err
	}
	value := strings.Repeat(fmt.Sprintf("%09d", rng.IntN(1e9)), bulkBytes/9)
	last, err := r.write(ctx, value)
	if err == nil {
		err = r.nodes.await(ctx, outcome.Targets, func(s api.Status, _ uint64) error {
			return catchup.Target(last).Lag(string(s.ID), s.Applied)
		})
	}
	if err != nil {
		return err
	}
	r.Breaker.ExpectExit(r.Node, r.Disk.Ends)
	if _, err = r.Breaker.BreakDisk(ctx, r.Node, cluster.DiskFaults{ReadFails: true}); err != nil {
		return err
	}
	return r.nodes.with(func(nodes operator) error {
		return r.ProveWithin(ctx, coldTime, func(ctx context.Context) error {
			for i := range bulkKeys {
				got, err := nodes.Stale(ctx, r.Node, bulkKey(i))
				switch {
				case err != nil:
					return nil // the node is exiting or has exited
				case got.Value != value:
					outcome.Breach = fmt.Sprintf("%s, whose disk cannot be read, returned a value for %s that was never written",
						r.Node, bulkKey(i))
				}
			}
			return fmt.Errorf("%s served every read from memory", r.Node)
		})
	})
}
