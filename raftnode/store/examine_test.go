package store

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"coup/raftnode/fsm"
	"coup/raftnode/raft"
)

// filesOf returns the files of a closed store.
func filesOf(t *testing.T, disk vfs.FS) map[string][]byte {
	names, err := disk.List("/data")
	require.NoError(t, err)
	files := map[string][]byte{}
	for _, name := range names {
		f, err := disk.Open("/data/" + name)
		require.NoError(t, err)
		info, err := f.Stat()
		require.NoError(t, err)
		content := make([]byte, info.Size())
		if len(content) > 0 {
			_, err = f.ReadAt(content, 0)
			require.NoError(t, err)
		}
		require.NoError(t, f.Close())
		files[name] = content
	}
	return files
}

// Catches an examination that misses corruption, attributes corruption of the state to the log, overlooks a difference,
// or disagrees with a node that starts on the same files.
func TestExamine(t *testing.T) {
	disk := vfs.NewMem()
	s, err := openPebble("/data", disk, nil)
	require.NoError(t, err)
	require.NoError(t, s.Bootstrap(genesis))
	state, err := s.State()
	require.NoError(t, err)
	for i := range 200 {
		row := fsm.Change{Key: fmt.Appendf(nil, "row %d", i), Value: []byte(strings.Repeat(fmt.Sprintf("state %d;", i), 20))}
		require.NoError(t, state.Commit([]fsm.Change{row}))
	}
	log := entriesAfter(chainOf(genesis), "entry", 1, 1, 1)
	require.NoError(t, s.Save(&raft.HardState{Term: 1, Vote: "n2"}, log[:2]))
	require.NoError(t, s.db.Flush())
	require.NoError(t, s.Close())
	before := filesOf(t, disk)
	sound, err := Examine(before)
	require.NoError(t, err)
	require.Equal(t, Examination{Digest: sound.Digest}, sound)
	require.Len(t, sound.Digest, 64)
	again, err := Examine(before)
	require.NoError(t, err)
	require.Equal(t, sound, again)

	table := ""
	for name := range before {
		if strings.HasSuffix(name, ".sst") && len(before[name]) > len(before[table]) {
			table = name
		}
	}
	damages, latent := 0, 0
	for at := 0; at < len(before[table]); at += 97 {
		files := maps.Clone(before)
		files[table] = append([]byte(nil), before[table]...)
		files[table][at] ^= 1
		x, err := Examine(files)
		require.NoError(t, err)
		var corrupt *CorruptionError
		if x.Damage != nil || x.Latent != nil {
			require.Empty(t, x.Digest)
			require.True(t, errors.As(x.Damage, &corrupt) || errors.As(x.Latent, &corrupt), "%d: %+v", at, x)
		} else {
			require.Equal(t, sound, x)
		}
		copied := vfs.NewMem()
		for name, content := range files {
			require.NoError(t, put(copied, "/data/"+name, content))
		}
		s, failure := openPebble("/data", copied, nil)
		if failure == nil {
			_, failure = s.Load()
			_ = s.Close()
		}
		require.Equal(t, failure == nil, x.Damage == nil, "%d: %v", at, failure)
		if x.Damage != nil {
			damages++
		}
		if x.Latent != nil {
			latent++
		}
	}
	require.Positive(t, damages)
	require.Positive(t, latent)

	s, err = openPebble("/data", disk, nil)
	require.NoError(t, err)
	require.NoError(t, s.Save(nil, log[2:]))
	require.NoError(t, s.Close())
	longer, err := Examine(filesOf(t, disk))
	require.NoError(t, err)
	require.NotEqual(t, sound, longer, "it holds an entry more")
}

// Catches a panic in place of a corruption error.
func TestExamineATruncatedBlobFile(t *testing.T) {
	disk := vfs.NewMem()
	s, err := openPebble("/data", disk, nil)
	require.NoError(t, err)
	require.NoError(t, s.Bootstrap(genesis))
	log := entriesAfter(chainOf(genesis), strings.Repeat("x", largeValue), 1)
	require.NoError(t, s.Save(&raft.HardState{Term: 1}, log))
	require.NoError(t, s.db.Flush())
	require.NoError(t, s.Close())
	files := filesOf(t, disk)
	for name, content := range files {
		if strings.HasSuffix(name, ".blob") {
			files[name] = content[:len(content)/2]
		}
	}
	x, err := Examine(files)
	require.NoError(t, err)
	var corrupt *CorruptionError
	require.ErrorAs(t, errors.Join(x.Damage, x.Latent), &corrupt)
	require.Contains(t, corrupt.What, "a blob file cannot be opened")
}
