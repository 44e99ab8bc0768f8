package store

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"coup/raftnode/faultfs"
	"coup/raftnode/raft"
)

// Catches an acknowledged operation that a torn write undoes, an operation that survives only in part, and a torn write
// that is mistaken for corruption, which would keep a node from starting after a power loss. Any sector of the write
// may be lost, not only its end.
func TestTornWrite(t *testing.T) {
	t.Parallel() // run last: failed stores cannot be freed, and would enlarge the heap of every later test
	seeds := uint64(100)
	if testing.Short() {
		seeds = 20
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			base := faultfs.NewMemory()
			var once sync.Once
			var image *faultfs.Memory
			died := make(chan struct{})
			fs, disk := faultfs.NewBreakable(base, func(string) {
				once.Do(func() {
					image = base.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(seed, 3))})
					close(died)
				})
				select {} // a dead process makes no progress
			})
			s, err := openPebble("/data", fs, nil)
			require.NoError(t, err)
			require.NoError(t, s.Bootstrap(genesis))
			now := NewMemory()
			require.NoError(t, now.Bootstrap(genesis))

			draws := rand.New(rand.NewPCG(seed, 2))
			l := &life{random: draws, size: []int{100, 5000, 50_000}[draws.IntN(3)]}
			tearAt, acked := draws.IntN(40), 0
			history := []*Memory{now.Clone()}
			for i, dead := 0, false; !dead; i++ {
				require.Less(t, i, 100, "nothing was torn")
				if i == tearAt {
					disk.Break(faultfs.Faults{Tear: &seed})
				}
				flush, d := draws.IntN(15) == 0, l.next()
				require.NoError(t, d.do(now))
				history = append(history, now.Clone())
				done := make(chan error, 1)
				go func() {
					if flush {
						if _, err := s.db.AsyncFlush(); err != nil {
							done <- err
							return
						}
					}
					done <- d.do(s)
				}()
				select {
				case err := <-done:
					require.NoError(t, err)
				case <-died:
				}
				select {
				case <-died: // the operation may still have completed in time
					dead = true
				default:
					if d.durable {
						acked = i + 1
					}
				}
			}
			// The operation that the crash interrupted may still be running, and must not reach this store.
			restarted, err := openPebble("/data", image, nil)
			require.NoError(t, err)
			requireOneOf(t, restarted, defaultBulk, history[acked:]...)
			require.NoError(t, restarted.Close())
		})
	}
}

// Catches a store that ignores read errors, or that returns less data than it holds.
func TestUnreadableDisk(t *testing.T) {
	fs, disk := faultfs.NewBreakable(vfs.NewMem(), func(string) {})
	s, err := openPebble("/data", fs, nil)
	require.NoError(t, err)
	require.NoError(t, s.Bootstrap(genesis))
	saved := entriesAfter(chainOf(genesis), "x", 1, 1, 1)
	require.NoError(t, s.Save(&raft.HardState{Term: 1}, saved))
	last := saved[2].Index
	require.NoError(t, s.db.Flush())
	require.NoError(t, s.Close())
	s, err = openPebble("/data", fs, nil)
	require.NoError(t, err)
	disk.Break(faultfs.Faults{ReadFails: true})
	_, err = s.Load()
	require.ErrorIs(t, err, syscall.EIO)
	_, err = s.Entries(1, last+1, 0)
	require.ErrorIs(t, err, syscall.EIO)
	disk.Break(faultfs.Faults{})
	_ = s.Close()
	s, err = openPebble("/data", fs, nil)
	require.NoError(t, err)
	state, err := s.Load()
	require.NoError(t, err)
	require.Equal(t, last, state.Last)
	require.NoError(t, s.Close())
}
