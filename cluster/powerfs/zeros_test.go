//go:build linux

package powerfs

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
)

// An unmounted is a disk on which a test calls the methods that serve the kernel's requests.
type unmounted struct {
	*Disk
	t    testing.TB
	root *inode
}

// newUnmounted returns a disk with a durable file "log" that has some content.
func newUnmounted(t testing.TB, rules Rules, content string) (*unmounted, *inode) {
	dir := t.TempDir()
	d, err := New(filepath.Join(dir, "data"), filepath.Join(dir, "trash"), rules, nil)
	require.NoError(t, errors.Join(err, os.Mkdir(d.backing, 0o755),
		os.WriteFile(d.backing+"/log", []byte(content), 0o644)))
	u := &unmounted{Disk: d, t: t}
	return u, u.findLog()
}

func (u *unmounted) findLog() *inode {
	var stat syscall.Stat_t
	require.NoError(u.t, syscall.Stat(u.backing, &stat))
	u.root = u.rootInode(stat.Ino)
	log, err := u.lookup(entry{u.root, "log"}, &stat)
	require.NoError(u.t, err)
	return log
}

func (u *unmounted) put(n *inode, text string, offset int64) {
	_, err := u.write(n, []byte(text), offset, false)
	require.NoError(u.t, err)
}

// replaceLog renames a file over the log without syncing it.
func (u *unmounted) replaceLog(text string) {
	at := entry{u.root, "new"}
	n, err := u.create(at, newInode{mode: syscall.S_IFREG | 0o644}, new(syscall.Stat_t))
	require.NoError(u.t, err)
	u.put(n, text, 0)
	require.NoError(u.t, u.rename(at, entry{u.root, "log"}, 0))
}

func (u *unmounted) readLog() string {
	data, err := os.ReadFile(u.backing + "/log")
	require.NoError(u.t, err)
	return string(data)
}

func (u *unmounted) losePower(chance *rand.Rand) cluster.LostData {
	u.lastChange = time.Now()
	lost, err := u.Lose(u.t.Context(), chance)
	require.NoError(u.t, err)
	return lost
}

func TestAnUnsyncedReplacementNeedsALaterCommit(t *testing.T) {
	commit := func(u *unmounted) { u.finishSync(u.root, false) }
	wait := func(d time.Duration) func(*unmounted) {
		return func(u *unmounted) { u.writeBackOld(time.Now().Add(d)) }
	}
	rules := Rules{Flush: time.Hour, Names: 5 * time.Hour}
	for name, c := range map[string]struct {
		xfs   bool
		steps []func(*unmounted)
		want  string
	}{
		"no commit":                 {false, nil, "old"},
		"a commit":                  {false, []func(*unmounted){commit}, "\x00\x00\x00"},
		"two commits at once":       {false, []func(*unmounted){commit, commit}, "\x00\x00\x00"},
		"writes that finish":        {false, []func(*unmounted){commit, wait(2 * time.Hour)}, "\x00\x00\x00"},
		"a commit after the writes": {false, []func(*unmounted){commit, wait(2 * time.Hour), commit}, "new"},
		"the periodic commit":       {false, []func(*unmounted){wait(6 * time.Hour)}, "new"},
		"XFS":                       {true, []func(*unmounted){commit, wait(2 * time.Hour), commit}, ""},
	} {
		rules.XFS = c.xfs
		u, _ := newUnmounted(t, rules, "old")
		u.replaceLog("new")
		for _, step := range c.steps {
			step(u)
		}
		lost := u.losePower(nil)
		require.Equal(t, c.want, u.readLog(), name)
		zeroed := len(lost.Files) > 0 && lost.Files[0].Outcome == cluster.FileZeroed
		require.Equal(t, c.want == "\x00\x00\x00", zeroed, name)
	}
}

// Catches an ordinary kill that never leaves zeros, and one that leaves them in a log that is about to be synced.
func TestAKillLeavesZerosOnlyUpToACommittedSize(t *testing.T) {
	for committed, want := range map[bool][]string{
		false: {"old", "oldab", "oldabcd"},
		true:  {"old\x00\x00\x00\x00", "oldabcd"},
	} {
		left := map[string]bool{}
		for seed := range uint64(24) {
			u, log := newUnmounted(t, Rules{CutAppends: seed%2 == 0}, "old")
			u.put(log, "ab", 3)
			if u.put(log, "cd", 5); committed {
				u.finishSync(u.root, false)
			}
			u.losePower(rand.New(rand.NewPCG(seed, 0)))
			left[u.readLog()] = true
			require.False(t, u.rules.CutAppends && u.readLog() == "oldabcd")
		}
		require.Len(t, left, len(want))
		require.Subset(t, left, want)
	}
}

// Catches zeros in the middle of a small append, and a torn overwrite that the verdict would not mention.
func TestATornSyncTearsOnlyOverwrittenPages(t *testing.T) {
	old, text := strings.Repeat("o", 2000), strings.Repeat("n", 2000)
	torn, zeroed := 0, 0
	for seed := range uint64(40) {
		offset := 2000 * int64(seed%2)
		u, log := newUnmounted(t, Rules{}, old)
		u.put(log, text, offset)
		u.torn = log.number
		lost := u.losePower(rand.New(rand.NewPCG(seed, 0)))
		written := []byte(u.readLog()[offset:])
		mixed := bytes.Count(written, []byte("n"))%len(text) != 0
		require.Equal(t, mixed, lost.TornPages > 0)
		require.False(t, mixed && offset > 0)
		torn, zeroed = torn+lost.TornPages, zeroed+bytes.Count(written, []byte{0})
	}
	require.Positive(t, torn)
	require.Positive(t, zeroed)
}

// Catches a log that is never synced, and survives a power loss because its process closes it while it dies.
func TestTheCloseOfAKilledProcessSavesNothing(t *testing.T) {
	for _, released := range []bool{true, false} {
		for seed := range uint64(20) {
			u, log := newUnmounted(t, Ext4, "")
			u.put(log, "acknowledged", 0)
			log.content.truncated = u.tick()
			if released {
				u.Release()
			}
			require.Zero(t, (&node{disk: u.Disk, inode: log}).Flush(t.Context(), newHandle(log)))
			u.age(time.Now().Add(2 * Ext4.Flush))
			u.Release()
			u.age(time.Now().Add(killGrace + time.Second))
			u.losePower(rand.New(rand.NewPCG(seed, 0)))
			require.NotEqual(t, "acknowledged", u.readLog(), "seed %d, released %v", seed, released)
		}
	}
}
