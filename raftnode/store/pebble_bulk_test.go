package store

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"coup/raftnode/faultfs"
	"coup/raftnode/fsm"
	"coup/raftnode/raft"
)

// bulks lists the ways to write bulk data: entirely through the write-ahead log, entirely in files of one row each, and
// partly in larger files. They put no mark in the log, one after each save, and occasional ones, respectively.
var bulks = []bulkSizes{defaultBulk, {direct: 0, run: 1, mark: 1}, {direct: 500, run: 1000, mark: 1000}}

// with wraps open so that the store uses these bulk sizes.
func (b bulkSizes) with(open func() Store) func() Store {
	return func() Store {
		s := open().(*pebbleStore)
		s.bulk = b
		return s
	}
}

func rowsOf(t *testing.T, table fsm.Table) map[string]string {
	rows, err := table.Rows(nil, nil)
	require.NoError(t, err)
	found := map[string]string{}
	for {
		key, value, err := rows.Next()
		require.NoError(t, err)
		if key == nil {
			require.NoError(t, rows.Close())
			return found
		}
		found[string(key)] = string(value)
	}
}

// Catches rows that are lost or reappear when writes are split between the write-ahead log and files, for any order of
// sets and deletes.
func TestFreshTableInFiles(t *testing.T) {
	for _, sizes := range bulks {
		t.Run(fmt.Sprint(sizes), func(t *testing.T) {
			disk := vfs.NewMem()
			open := sizes.with(opener(t, "/data", disk))
			random := rand.New(rand.NewPCG(1, 2))
			for round := range 5 {
				s := open().(*pebbleStore)
				if round == 0 {
					require.NoError(t, s.Bootstrap(genesis))
				}
				table, err := s.State()
				require.NoError(t, err)
				before := rowsOf(t, table)
				_, err = table.Fresh()
				require.NoError(t, err)
				fresh, err := table.Fresh() // replaces the table that was never adopted
				require.NoError(t, err)
				want := map[string]string{}
				draw := func() (changes []fsm.Change) {
					for _, i := range random.Perm(50)[:random.IntN(20)] {
						c := fsm.Change{Key: fmt.Append(nil, "key-", i)}
						if c.Delete = random.IntN(4) == 0; c.Delete {
							delete(want, string(c.Key))
						} else {
							c.Value = fmt.Append(nil, strings.Repeat("v", random.IntN(200)), random.IntN(100))
							want[string(c.Key)] = string(c.Value)
						}
						changes = append(changes, c)
					}
					return changes
				}
				for range 20 {
					require.NoError(t, fresh.Commit(draw()))
					switch random.IntN(6) {
					case 0:
						require.Equal(t, want, rowsOf(t, fresh))
					case 1:
						value := ""
						found, err := fresh.Get([]byte("key-7"), func(v []byte) { value = string(v) })
						require.NoError(t, err)
						expected, there := want["key-7"]
						require.Equal(t, there, found)
						require.Equal(t, expected, value)
					}
				}
				require.Equal(t, before, rowsOf(t, table))
				require.NoError(t, fresh.Adopt(draw()))
				require.Equal(t, want, rowsOf(t, fresh))
				require.NoError(t, fresh.Commit(draw()))
				require.NoError(t, s.Close())
				s = open().(*pebbleStore)
				table, err = s.State()
				require.NoError(t, err)
				require.Equal(t, want, rowsOf(t, table))
				require.NoError(t, s.Close())
				require.Empty(t, runsOn(t, disk))
			}
		})
	}
}

func runsOn(t *testing.T, disk vfs.FS) []string {
	names, err := disk.List("/data")
	require.NoError(t, err)
	return slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, runSuffix) })
}

// Catches leftover files that accumulate, one for each crash in the middle of a snapshot, and a snapshot that a node
// can no longer receive once one of its chunks was in such a file.
func TestAFileThatACrashLeavesIsRemoved(t *testing.T) {
	disk := faultfs.NewMemory()
	s := bulkSizes{direct: 0, run: 1 << 20}.with(opener(t, "/data", disk))().(*pebbleStore)
	require.NoError(t, s.Bootstrap(genesis))
	pieces := slices.Repeat([]string{strings.Repeat("x", 1000)}, 5)
	coming, chunks := snapshotAt(raft.Entry{Index: 20, Term: 2}, pieces...)
	gather(t, s, coming, chunks[:4])
	require.NoError(t, s.Save(&raft.HardState{Term: 2}, nil))
	require.Len(t, runsOn(t, disk), 1)

	image := disk.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(1, 1))})
	require.Len(t, runsOn(t, image), 1)
	again := opener(t, "/data", image)().(*pebbleStore)
	require.Empty(t, runsOn(t, image))
	found := load(t, again)
	require.Zero(t, found.Received.Next)
	gather(t, again, coming, chunks)
	require.NoError(t, again.Install(coming, nil))
	require.Equal(t, chunks, readWhole(t, again).chunks)
}

// Catches chunks that occupy space forever. Chunks in files survive a crash that loses the first chunks, which went
// through the write-ahead log.
func TestChunksWithoutTheirBeginningAreDropped(t *testing.T) {
	disk := faultfs.NewMemory()
	s := bulkSizes{direct: 1500, run: 1000, mark: 1 << 20}.with(opener(t, "/data", disk))().(*pebbleStore)
	require.NoError(t, s.Bootstrap(genesis))
	coming, chunks := snapshotAt(raft.Entry{Index: 20, Term: 2}, slices.Repeat([]string{strings.Repeat("x", 1000)}, 5)...)
	gather(t, s, coming, chunks)

	again := opener(t, "/data", disk.CrashClone(vfs.CrashCloneCfg{}))().(*pebbleStore)
	left := func() (n int) {
		iter, err := again.db.NewIter(&pebble.IterOptions{LowerBound: []byte(prefixChunk), UpperBound: []byte(keyState)})
		require.NoError(t, err)
		for valid := iter.First(); valid; valid = iter.Next() {
			n++
		}
		require.NoError(t, iter.Close())
		return n
	}
	require.Positive(t, left())
	require.Zero(t, load(t, again).Received)
	require.Zero(t, left())
}

// Catches a snapshot transfer that cannot resume after a restart, when an earlier process wrote the first chunks.
func TestReceptionGoesOnInFiles(t *testing.T) {
	for _, sizes := range bulks {
		open := sizes.with(opener(t, "/data", vfs.NewMem()))
		s := open()
		require.NoError(t, s.Bootstrap(genesis))
		require.NoError(t, s.Save(&raft.HardState{Term: 2}, nil))
		coming, chunks := snapshotAt(raft.Entry{Index: 20, Term: 2},
			strings.Split(strings.Repeat("piece ", 300)+"end", " ")...)
		next := uint64(0)
		for _, stop := range []uint64{70, 90, 200} {
			gather(t, s, coming, chunks[next:stop])
			require.Equal(t, stop, load(t, s).Received.Next)
			gather(t, s, coming, chunks[stop:stop+3])
			require.NoError(t, s.Close())
			s = open()
			next = load(t, s).Received.Next
			require.GreaterOrEqual(t, next, stop)
		}
		gather(t, s, coming, chunks[next:])
		require.NoError(t, s.Install(coming, nil))
		require.Equal(t, chunks, readWhole(t, s).chunks)
		require.NoError(t, s.Close())
	}
}
