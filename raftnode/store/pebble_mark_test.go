package store

import (
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"coup/raftnode/raft"
)

// Catches a startup that reads the whole of a long log or a large snapshot, one that forgets a configuration in the
// part that it skips, and corruption in an old part that goes unnoticed when that part is read.
func TestAStartReadsTheEndOnly(t *testing.T) {
	disk := vfs.NewMem()
	open := opener(t, "/data", disk)
	s, log := bootstrapped(t, open, 1)
	change := raft.Entry{Index: 2, Term: 1, Type: raft.EntryConfiguration, Data: []byte("{}")}
	change.Checksum = raft.NextChecksum(log[0].Checksum, change)
	log = append(append(log, change), entriesAfter(chainAt(change), string(make([]byte, 100_000)),
		make([]uint64, 20)...)...)
	end := chainAt(change)
	for i := range log[2:] {
		log[i+2].Term = 1
		log[i+2].Checksum = raft.NextChecksum(end.checksum, log[i+2])
		end = chainAt(log[i+2])
	}
	require.NoError(t, s.Save(nil, log[1:3]))
	for _, e := range log[3:] {
		require.NoError(t, s.Save(nil, []raft.Entry{e}))
	}
	content := make([]string, 20)
	for i := range content {
		content[i] = fmt.Sprint("chunk ", i)
	}
	latest, chunks := snapshotAt(log[4], content...)
	takeChunks(t, s, chunks)
	require.NoError(t, s.Publish(latest))
	want := load(t, s)
	require.Equal(t, []raft.Entry{change}, want.Configurations)
	require.NoError(t, s.Close())

	s = open()
	db := s.(*pebbleStore).db
	require.NoError(t, db.Set(keyOf(3), []byte("junk"), pebble.Sync))
	require.NoError(t, db.Set(keyOfChunk(1, 1), []byte("junk"), pebble.Sync))
	require.Equal(t, want, load(t, s))
	found, err := s.Entries(5, end.index+1, 1<<30)
	require.NoError(t, err)
	require.Equal(t, log[4:], found)
	var corruption *CorruptionError
	for _, from := range []uint64{2, 3, 4} {
		_, err = s.Entries(from, 6, 1<<30)
		require.ErrorAs(t, err, &corruption, "from entry %d", from)
	}
	_, err = s.Chunk(latest.Index, 1)
	require.ErrorAs(t, err, &corruption)
	require.NoError(t, s.Close())
	x, err := Examine(filesOf(t, disk))
	require.NoError(t, err)
	require.NoError(t, x.Damage)
	require.ErrorAs(t, x.Latent, &corruption)
}

// Catches a log that is marked only as it grows. A log written by an earlier version has no mark, so every startup
// would read all of it.
func TestTheFirstStartMarksALog(t *testing.T) {
	open := opener(t, "/data", vfs.NewMem())
	s, log := bootstrapped(t, open, 1, 1)
	require.NoError(t, s.Save(nil, entriesAfter(chainAt(log[1]), string(make([]byte, 2<<20)), 1)))
	require.NoError(t, s.(*pebbleStore).db.Delete(keyMark, pebble.Sync))
	require.NoError(t, s.Close())
	s = open()
	load(t, s)
	m, end, err := s.(*pebbleStore).readMark()
	require.NoError(t, err)
	require.EqualValues(t, 3, end.index)
	require.Equal(t, marks{last: 3, configurations: []uint64{}}, m)
}
