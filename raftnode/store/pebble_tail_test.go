package store

import (
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"coup/raftnode/faultfs"
	"coup/raftnode/fsm"
	"coup/raftnode/raft"
)

// newestLog returns the path and contents of the write-ahead log that a store wrote to last.
func newestLog(t *testing.T, disk vfs.FS) (path string, content []byte) {
	t.Helper()
	names, err := disk.List("/data")
	require.NoError(t, err)
	names = slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, ".log") })
	path = disk.PathJoin("/data", slices.Max(names))
	file, err := disk.Open(path)
	require.NoError(t, err)
	content, err = io.ReadAll(file)
	require.NoError(t, err)
	require.NoError(t, file.Close())
	return path, content
}

// Catches acknowledged entries that are silently lost when a bit flips near the end of the newest write-ahead log.
func TestDamageNearTheEndIsNoticed(t *testing.T) {
	for name, size := range map[string]int{"a block": 100, "some blocks": 2000, "entries of some blocks": 70_000} {
		t.Run(name, func(t *testing.T) {
			disk := faultfs.NewMemory()
			s, err := openPebble("/data", disk, nil)
			require.NoError(t, err)
			require.NoError(t, s.Bootstrap(genesis))
			require.NoError(t, s.db.Flush())
			table, err := s.State()
			require.NoError(t, err)
			end, ends := chainOf(genesis), []int{}
			for range 40 {
				saved := entriesAfter(end, strings.Repeat("x", size), 1)
				require.NoError(t, s.Save(&raft.HardState{Term: 1}, saved))
				end = chainAt(saved[0])
				_, content := newestLog(t, disk)
				ends = append(ends, len(content))
				// This write is not synced.
				require.NoError(t, table.Commit([]fsm.Change{{Key: []byte("k"), Value: []byte(fmt.Sprint(end.index))}}))
			}
			image := disk.CrashClone(vfs.CrashCloneCfg{})
			path, content := newestLog(t, image)
			require.Equal(t, ends[len(ends)-1], len(content))
			random := rand.New(rand.NewPCG(1, 2))
			noticed := 0
			for range 80 {
				at := random.IntN(ends[len(ends)-3])
				spoilt := image.CrashClone(vfs.CrashCloneCfg{})
				damage(t, spoilt, path, at, 1<<random.IntN(8), 0)
				again, err := openPebble("/data", spoilt, nil)
				if err == nil {
					var state raft.State
					state, err = again.Load()
					require.NoError(t, again.Close())
					if err == nil {
						require.Equal(t, end.index, state.Last, "byte %d of %d: entries are gone, and nothing is said", at, len(content))
						continue
					}
				}
				var corruption *CorruptionError
				require.ErrorAs(t, err, &corruption, "byte %d", at)
				noticed++
			}
			require.Greater(t, noticed, 74)
		})
	}
}
