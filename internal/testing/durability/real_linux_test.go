package durability

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// loop is a real file system on a loop device. Each sequence gets a new directory in it.
type loop struct {
	Dir
	kind, options      string // for mount
	device, mountPoint string
}

func (e *loop) mount() error { return unix.Mount(e.device, e.mountPoint, e.kind, 0, e.options) }

func (e *loop) reset() (FileSystem, error) {
	if err := errors.Join(os.RemoveAll(e.Path), os.Mkdir(e.Path, DirMode)); err != nil {
		return nil, err
	}
	return e, e.onRoot(unix.Syncfs)
}

func (e *loop) onRoot(do func(fd int) error) error {
	root, err := os.Open(e.mountPoint)
	if err != nil {
		return err
	}
	return errors.Join(do(int(root.Fd())), root.Close())
}

func (e *loop) Apply(op Op) error {
	switch op.Kind {
	case Syncfs:
		return e.onRoot(unix.Syncfs)
	case WriteInFsync:
		return e.writeInFsync(op)
	case Write:
		if err := awaitNextTimestamp(e.Files[op.Handle]); err != nil {
			return err
		}
	}
	return e.Dir.Apply(op)
}

// writeInFsync starts an fsync, and writes as soon as that has taken the file's dirty pages.
func (e *loop) writeInFsync(op Op) error {
	file, synced := e.Files[op.Handle], make(chan error, 1)
	isClean := func() bool {
		var cache unix.Cachestat_t // without cachestat, which Linux 6.5 added, the write follows the fsync
		return unix.Cachestat(uint(file.Fd()), &unix.CachestatRange{}, &cache, 0) == nil && cache.Dirty == 0
	}
	wasClean := isClean() // nothing then shows that the fsync has begun
	go func() { synced <- file.Sync() }()
	for len(synced) == 0 && (wasClean || !isClean()) {
		runtime.Gosched()
	}
	op.Kind = Write
	return errors.Join(e.Apply(op), <-synced)
}

// hasFineTimestamps reports whether the first change of a file after a stat always gets a new time, as from Linux 6.13.
var hasFineTimestamps = sync.OnceValue(func() bool {
	var name unix.Utsname
	var major, minor int
	_ = unix.Uname(&name) // an unknown version counts as old
	_, _ = fmt.Sscanf(unix.ByteSliceToString(name.Release[:]), "%d.%d", &major, &minor)
	return major > 6 || major == 6 && minor >= 13
})

// awaitNextTimestamp makes sure that a write changes the modification time of a file, as the model assumes. On older
// kernels that means waiting for the next tick.
func awaitNextTimestamp(file *os.File) error {
	var stat unix.Stat_t
	var now unix.Timespec
	err := unix.Fstat(int(file.Fd()), &stat)
	for err == nil && !hasFineTimestamps() {
		if err = unix.ClockGettime(unix.CLOCK_REALTIME_COARSE, &now); now.Nano() > stat.Ctim.Nano() {
			break
		}
		time.Sleep(time.Millisecond)
	}
	return err
}

// PowerLoss shuts the file system down without flushing its journal, as xfstests does, and mounts it again. It
// does not wait for writes that the kernel has started.
func (e *loop) PowerLoss(chance *rand.Rand) (State, error) {
	const shutdown, noLogFlush = 0x8004587d, 2 // the same for ext4 and XFS
	if chance != nil {
		if err := e.background(chance); err != nil {
			return nil, err
		}
	}
	err := e.onRoot(func(fd int) error { return unix.IoctlSetPointerInt(fd, shutdown, noLogFlush) })
	_ = e.Close() // may fail after the shutdown
	if err := errors.Join(err, unix.Unmount(e.mountPoint, 0), e.mount()); err != nil {
		return nil, err
	}
	return ReadState(os.DirFS(e.Path))
}

// background does some of what the kernel may do at any time: write pages back, and commit the journal.
func (e *loop) background(chance *rand.Rand) error {
	for _, file := range e.Files {
		if file != nil && chance.IntN(2) == 0 {
			const writeAndWait = unix.SYNC_FILE_RANGE_WRITE | unix.SYNC_FILE_RANGE_WAIT_AFTER
			offset, length := chance.Int64N(3)*pageSize, chance.Int64N(3)*pageSize
			if err := unix.SyncFileRange(int(file.Fd()), offset, length, writeAndWait); err != nil {
				return err
			}
		}
	}
	if chance.IntN(2) == 0 {
		other := filepath.Join(e.mountPoint, "other") // XFS commits nothing for a directory that has not changed
		return errors.Join(os.Mkdir(other, DirMode), os.Remove(other), e.onRoot(unix.Fsync))
	}
	return nil
}

func TestModelAllowsWhatExt4LeavesInNamespaces(t *testing.T) {
	// The periodic commit would only make more survive.
	testReal(t, Ext4, "commit=900", "-b", "4096", "-E", "lazy_itable_init=0,lazy_journal_init=0")
}

func TestModelAllowsWhatXFSLeavesInNamespaces(t *testing.T) { testReal(t, XFS, "") }

// useStablePages makes a write wait for the writeback of its page. Otherwise the device may read a page while a write
// is being copied into it, which tears a sector, and the model's sectors are atomic.
func useStablePages(t *testing.T, device string) (restore func()) {
	setting := filepath.Join("/sys/block", filepath.Base(device), "queue", "stable_writes")
	before, err := os.ReadFile(setting)
	if err == nil {
		err = os.WriteFile(setting, []byte("1"), 0)
	}
	if err != nil {
		t.Skip("needs a loop device with stable pages: ", err)
	}
	return func() { require.NoError(t, os.WriteFile(setting, before, 0)) }
}

// testReal catches a guarantee that a real file system does not give, and a model that permits much more loss than the
// file system shows.
func testReal(t *testing.T, rules Rules, mountOptions string, mkfsOptions ...string) {
	runtime.LockOSThread() // never unlocked: the mount namespace ends with the thread
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		t.Skip("needs root for a mount namespace: ", err)
	}
	require.NoError(t, unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""))
	unix.Umask(0o022) // for this thread only
	dir := t.TempDir()
	require.NoError(t, unix.Mount("tmpfs", dir, "tmpfs", 0, ""))
	defer func() { require.NoError(t, unix.Unmount(dir, unix.MNT_DETACH)) }()
	image, mountPoint := filepath.Join(dir, "image"), filepath.Join(dir, "mnt")
	require.NoError(t, errors.Join(os.Mkdir(mountPoint, DirMode), os.WriteFile(image, nil, FileMode),
		os.Truncate(image, 300<<20))) // the least that mkfs.xfs accepts
	mkfs := "mkfs." + rules.String()
	if out, err := exec.Command(mkfs, append(mkfsOptions, "-q", image)...).CombinedOutput(); err != nil {
		t.Skipf("needs %s: %v: %s", mkfs, err, out)
	}
	out, err := exec.Command("losetup", "--find", "--show", image).CombinedOutput()
	if err != nil {
		t.Skipf("needs a loop device: %v: %s", err, out)
	}
	e := &loop{Path: filepath.Join(mountPoint, "data"), kind: rules.String(), options: mountOptions,
		device: strings.TrimSpace(string(out)), mountPoint: mountPoint}
	defer func() { require.NoError(t, exec.Command("losetup", "--detach", e.device).Run()) }()
	defer useStablePages(t, e.device)()
	if err = e.mount(); errors.Is(err, unix.ENODEV) {
		t.Skipf("the kernel lacks %v", rules)
	}
	require.NoError(t, err)
	defer func() { require.NoError(t, unix.Unmount(mountPoint, 0)) }()

	stats, err := Run(Config{Rules: rules, New: e.reset, Sequences: 300, Skip: []Kind{FailedFsync},
		Want: LostName | LostMode | LostTruncation | LostAppend | LostOverwrite | KeptName | KeptData})
	require.NoError(t, err)
	t.Logf("%+v", stats)
	require.Greater(t, stats.Minimal, stats.Sequences/3, "%v rarely loses as much as the model permits", rules)
}
