//go:build linux

package powerfs

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

func create(t *testing.T, path string) int {
	fd, err := unix.Open(path, unix.O_RDWR|unix.O_CREAT, 0o644)
	require.NoError(t, err)
	return fd
}

// testLargeFile overwrites and then truncates a synced file, cuts the power after each, and bounds the peak memory.
func testLargeFile(t *testing.T, size, limit int64) {
	if !withPrivateMounts(t) {
		return
	}
	const chunk = 1 << 20
	content := func(offset int64) []byte { return bytes.Repeat(fmt.Appendf(nil, "%015d\n", offset), chunk/16) }
	m, err := mountNew(t.TempDir(), Rules{})
	require.NoError(t, err)
	path := filepath.Join(m.point, "file")
	fd := create(t, path)
	for offset := int64(0); offset < size; offset += chunk {
		require.NoError(t, writeAll(fd, content(offset), offset))
	}
	require.NoError(t, unix.Fsync(fd))
	for _, destroy := range []func(){
		func() {
			for offset := int64(0); offset < size; offset += chunk {
				require.NoError(t, writeAll(fd, content(offset+1), offset))
			}
		},
		func() {
			require.NoError(t, m.mount())
			fd = create(t, path)
			require.NoError(t, unix.Ftruncate(fd, 1<<40)) // a hole must cost nothing
			require.NoError(t, unix.Ftruncate(fd, 0))
		},
	} {
		destroy()
		require.NoError(t, m.powerLoss(nil, func() { _ = unix.Close(fd) }))
		file, err := os.Open(filepath.Join(m.backing, "file"))
		require.NoError(t, err)
		left := make([]byte, chunk)
		for offset := int64(0); offset < size; offset += chunk {
			_, err := io.ReadFull(file, left)
			require.NoError(t, err)
			require.True(t, bytes.Equal(content(offset), left), "wrong content at %d", offset)
		}
		_, err = file.Read(left)
		require.Equal(t, io.EOF, err)
		require.NoError(t, file.Close())
	}
	status, err := os.ReadFile("/proc/self/status")
	require.NoError(t, err)
	var peak int64
	_, after, _ := bytes.Cut(status, []byte("VmHWM:"))
	_, err = fmt.Sscan(string(after), &peak)
	require.NoError(t, err)
	t.Logf("peak memory: %d MB", peak*1024/1e6)
	require.Less(t, peak*1024, limit)
}

// The file is large enough that saved pages spill to disk. Only the nightly test has a meaningful memory limit.
func TestALargeFileIsRestored(t *testing.T) { testLargeFile(t, 2*memorySlots*pageSize, 1e9) }

func TestFourGiBTakeLittleMemory(t *testing.T) {
	if os.Getenv("COUP_LONG_DISK_TESTS") == "" {
		t.Skip("writes 24 GiB; run make disk-tests")
	}
	testLargeFile(t, 4<<30, 300e6)
}

func TestClosedAndDeletedFilesAreReleased(t *testing.T) {
	if !withPrivateMounts(t) {
		return
	}
	m, err := mountNew(memoryDir(t), Rules{})
	require.NoError(t, err)
	descriptors := func() int {
		var all []os.DirEntry
		require.NoError(t, onServer(func() (err error) { all, err = os.ReadDir("/proc/thread-self/fd"); return err }))
		return len(all)
	}
	before := descriptors()
	for i := range 100 {
		fd := create(t, fmt.Sprint(m.point, "/", i))
		require.NoError(t, writeAll(fd, []byte("unsynced"), 0))
		require.NoError(t, unix.Close(fd))
	}
	require.NoError(t, m.awaitHandles(0))
	require.Less(t, descriptors(), before+20) // go-fuse keeps a few pipes
	for i := range 100 {
		require.NoError(t, os.Remove(fmt.Sprint(m.point, "/", i)))
	}
	_ = onServer(func() error { m.CommitJournal(); return nil })
	require.NoError(t, m.await("the trash is empty", func() bool {
		left, err := os.ReadDir(m.trash)
		return err == nil && len(left) == 0 && len(m.inodes) == 1
	}))
	require.NoError(t, m.powerLoss(nil, func() {}))
}

func TestPagesOfAFailedFsyncAreLost(t *testing.T) {
	if !withPrivateMounts(t) {
		return
	}
	m, err := mountNew(memoryDir(t), Rules{})
	require.NoError(t, err)
	page := func(fill string) []byte { return bytes.Repeat([]byte(fill), pageSize) }
	fd := create(t, m.point+"/file")
	require.NoError(t, writeAll(fd, page("aa"), 0))
	require.NoError(t, unix.Fsync(fd))
	require.NoError(t, writeAll(fd, page("bbb"), 0))
	m.SetHook(func(context.Context, Call) syscall.Errno { return syscall.EIO })
	require.Equal(t, syscall.EIO, unix.Fsync(fd))
	m.SetHook(nil)
	require.NoError(t, writeAll(fd, page("c"), pageSize))
	require.NoError(t, unix.Fsync(fd))
	require.NoError(t, m.powerLoss(nil, func() { _ = unix.Close(fd) }))
	left, err := os.ReadFile(m.backing + "/file")
	require.NoError(t, err)
	require.Equal(t, bytes.Join([][]byte{page("a"), page("c"), page("\x00")}, nil), left)
}

// Catches a sync whose Call.Commits disagrees with what the sync does to an unrelated, unsynced file name.
func TestCommitsPredictsWhetherASyncSavesOtherNames(t *testing.T) {
	if !withPrivateMounts(t) {
		return
	}
	for offset, saves := range map[int64]bool{0: false, pageSize: true} { // an overwrite, and an append
		m, err := mountNew(memoryDir(t), Ext4)
		require.NoError(t, err)
		fd := create(t, m.point+"/log")
		require.NoError(t, writeAll(fd, make([]byte, pageSize), 0))
		require.NoError(t, unix.Fsync(fd))
		require.NoError(t, unix.Close(create(t, m.point+"/other")))
		require.NoError(t, writeAll(fd, []byte("x"), offset))
		predicted := make(chan bool, 1)
		m.SetHook(func(_ context.Context, c Call) syscall.Errno {
			if c.Op == OpFdatasync {
				predicted <- c.Commits
			}
			return 0
		})
		require.NoError(t, unix.Fdatasync(fd))
		require.Equal(t, saves, <-predicted)
		require.NoError(t, m.powerLoss(nil, func() { _ = unix.Close(fd) }))
		_, err = os.Stat(m.backing + "/other")
		require.Equal(t, saves, err == nil)
	}
}

// Catches a first power loss that leaves a log intact although it was never synced.
func TestTheFirstPowerLossCutsAnUnsyncedAppend(t *testing.T) {
	if !withPrivateMounts(t) {
		return
	}
	const seeds, size = 24, 3000
	whole := map[bool]int{}
	for seed := range uint64(seeds) {
		for _, cuts := range []bool{false, true} {
			m, err := mountNew(memoryDir(t), Rules{CutAppends: cuts})
			require.NoError(t, err)
			fd := create(t, m.point+"/log")
			require.NoError(t, unix.Fsync(fd))
			require.NoError(t, writeAll(fd, bytes.Repeat([]byte("a"), size), 0))
			require.NoError(t, m.powerLoss(rand.New(rand.NewPCG(seed, 0)), func() { _ = unix.Close(fd) }))
			left, err := os.ReadFile(m.backing + "/log")
			require.NoError(t, err)
			if len(left) == size {
				whole[cuts]++
			}
		}
	}
	require.Positive(t, whole[false])
	require.Zero(t, whole[true])
}

func TestOldChangesBecomeDurable(t *testing.T) {
	if !withPrivateMounts(t) {
		return
	}
	dir := memoryDir(t)
	for periods, want := range map[int]string{1: "", 2: "data"} {
		m, err := mountNew(dir, Rules{Names: time.Hour, Data: 2 * time.Hour})
		require.NoError(t, err)
		fd := create(t, m.point+"/file")
		require.NoError(t, writeAll(fd, []byte("data"), 0))
		m.ageBy(time.Duration(periods) * 90 * time.Minute)
		require.NoError(t, m.powerLoss(nil, func() { _ = unix.Close(fd) }))
		left, err := os.ReadFile(m.backing + "/file")
		require.NoError(t, err)
		require.Equal(t, want, string(left))
	}
}
