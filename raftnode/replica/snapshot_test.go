package replica

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"coup/raftnode/raft"
)

// Catches chunks that are all large, which takes too much memory for a small state, chunks beyond the bound, and
// snapshots that are taken too often for their size.
func TestChunksGrowAndSnapshotsWaitForAsMuch(t *testing.T) {
	g := newGroup(t, 1)
	leader := g.leader()
	leader.snapshots.Amortized, leader.snapshots.Every, leader.snapshots.ChunkBytes = true, 5, 40<<10
	value := strings.Repeat("v", 1<<10)
	next := 0
	write := func() uint64 {
		g.write(leader, fmt.Sprint("key-", next%200), value)
		next++
		require.Less(t, next, 2000, "no snapshot is taken")
		g.tick(1)
		return leader.core.LatestSnapshot().Index
	}
	for range 200 {
		write()
	}
	before := leader.core.LatestSnapshot().Index
	for write() == before {
	}

	s := leader.core.LatestSnapshot()
	var sizes []int
	var sum uint32
	for n := range s.Chunks {
		c, err := g.stores["n1"].Chunk(s.Index, n)
		require.NoError(t, err)
		sum = raft.NextContentChecksum(sum, c.Data)
		require.Equal(t, c.Checksum, sum, "a store keeps nothing of what it was given")
		sizes = append(sizes, len(c.Data)>>10)
	}
	require.Equal(t, []int{32, 36, 40, 40, 40}, sizes[:5])
	full := 0
	for _, size := range sizes[:len(sizes)-1] {
		full += size << 10
	}
	require.EqualValues(t, full, leader.snapshots.bytes(s.Chunks-1))

	begun := next
	for write() == s.Index {
	}
	require.InDelta(t, full>>10, next-begun, 8, "writes of 1 KiB until the next")
}

// Catches a log that is never compacted, because no process lives long enough to apply a snapshot's size.
func TestSnapshotsAreTakenDespiteFrequentRestarts(t *testing.T) {
	g := newGroup(t, 1)
	g.stop("n1")
	disk := vfs.NewMem()
	value := strings.Repeat("v", 1<<10)
	var snapshots []uint64
	for life := range 30 {
		db := g.onPebble("n1", disk, &ledger{})
		leader := g.leader()
		leader.snapshots.Amortized, leader.snapshots.Every = true, 5
		for i := range 20 {
			g.write(leader, fmt.Sprint("key-", (20*life+i)%100), value)
			g.tick(1)
		}
		snapshots = append(snapshots, leader.core.LatestSnapshot().Index)
		g.stop("n1")
		require.NoError(t, db.Close())
	}
	late := len(slices.Compact(snapshots[10:])) - 1
	require.InDelta(t, 6, late, 2, "snapshots in 380 KiB of writes, of which the full chunks of one take 68")
}
