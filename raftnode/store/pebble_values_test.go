package store

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"coup/raftnode/fsm"
	"coup/raftnode/raft"
)

// Catches a node that repeatedly compacts large values and has no time left for heartbeats, and one that never frees
// their space.
func TestLargeValuesAreWrittenOnce(t *testing.T) {
	s, err := openPebble("/data", vfs.NewMem(), nil)
	require.NoError(t, err)
	defer s.Close()
	require.NoError(t, s.Bootstrap(genesis))
	table, err := s.State()
	require.NoError(t, err)
	state, err := fsm.Open(table)
	require.NoError(t, err)
	const writes, keys, size = 200, 8, 1_000_000
	noise := make([]byte, size)
	rand.NewChaCha8([32]byte{}).Read(noise)
	value, end := string(noise), chainOf(genesis)
	for i := range writes {
		e := entriesAfter(end, string(fsm.Command{Op: fsm.Write, Key: fmt.Sprint("key", i%keys), Value: value}.Encode()),
			1)[0]
		end = chainAt(e)
		require.NoError(t, s.Save(&raft.HardState{Term: 1}, []raft.Entry{e}))
		_, err := state.Apply(e.Index, e.Data)
		require.NoError(t, err)
		require.NoError(t, state.Commit())
		if i%keys == 0 {
			snapshot, chunks := snapshotAt(e, "state")
			for _, c := range chunks {
				require.NoError(t, s.TakeChunk(c))
			}
			require.NoError(t, s.Publish(snapshot))
			require.NoError(t, s.Compact(snapshot.Base))
		}
	}
	require.Eventually(t, func() bool {
		m := s.db.Metrics()
		return m.Compact.NumInProgress == 0 && m.Flush.NumInProgress == 0
	}, time.Minute, 10*time.Millisecond)
	read := uint64(0)
	for _, l := range s.db.Metrics().Levels {
		read += l.TableBytesRead
	}
	require.Less(t, read, uint64(writes*size/10), "compactions pass values by")
	require.Less(t, s.Size(), uint64(5*keys*size))
}
