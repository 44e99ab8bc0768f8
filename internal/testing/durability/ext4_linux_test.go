package durability

import (
	"errors"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// ext4 is a real ext4 file system on a loop device. Each sequence gets a new directory in it.
type ext4 struct {
	Dir
	device, mountPoint string
	watched            []*os.File // a descriptor for every file of the sequence
}

func (e *ext4) mount() error {
	// The periodic commit would only make more survive.
	return unix.Mount(e.device, e.mountPoint, "ext4", 0, "commit=900")
}

func (e *ext4) reset() (FileSystem, error) {
	if err := errors.Join(os.RemoveAll(e.Path), os.Mkdir(e.Path, DirMode)); err != nil {
		return nil, err
	}
	return e, e.onRoot(unix.Syncfs)
}

func (e *ext4) onRoot(do func(fd int) error) error {
	root, err := os.Open(e.mountPoint)
	if err != nil {
		return err
	}
	return errors.Join(do(int(root.Fd())), root.Close())
}

func (e *ext4) Apply(op Op) error {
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
	if err := e.Dir.Apply(op); err != nil {
		return err
	}
	switch op.Kind {
	case Open, OpenTrunc, OpenSync, OpenDirect:
		file, err := os.Open(filepath.Join(e.Path, op.Path))
		e.watched = append(e.watched, file)
		return err
	case Rename, Close, Restart:
		// auto_da_alloc only starts the writes. The model assumes that they finish before the next commit.
		for _, file := range e.watched {
			if err := unix.SyncFileRange(int(file.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WAIT_BEFORE); err != nil {
				return err
			}
		}
	}
	return nil
}

// writeInFsync starts an fsync, and writes as soon as that has taken the file's dirty pages.
func (e *ext4) writeInFsync(op Op) error {
	file, synced := e.Files[op.Handle], make(chan error, 1)
	go func() { synced <- file.Sync() }()
	for len(synced) == 0 {
		var cache unix.Cachestat_t // without cachestat, which Linux 6.5 added, the write follows the fsync
		if unix.Cachestat(uint(file.Fd()), &unix.CachestatRange{}, &cache, 0) == nil && cache.Dirty == 0 {
			break
		}
		runtime.Gosched()
	}
	op.Kind = Write
	return errors.Join(e.Apply(op), <-synced)
}

// awaitNextTimestamp waits until a write would change the modification time of a file. The model assumes that every
// write does, and the kernel's clock for timestamps advances only once per tick.
func awaitNextTimestamp(file *os.File) error {
	var stat unix.Stat_t
	var now unix.Timespec
	err := unix.Fstat(int(file.Fd()), &stat)
	for err == nil {
		if err = unix.ClockGettime(unix.CLOCK_REALTIME_COARSE, &now); now.Nano() > stat.Ctim.Nano() {
			break
		}
		time.Sleep(time.Millisecond)
	}
	return err
}

// PowerLoss shuts the file system down without flushing its journal, as xfstests does, and mounts it again.
func (e *ext4) PowerLoss(chance *rand.Rand) (State, error) {
	const shutdown, noLogFlush = 0x8004587d, 2 // EXT4_IOC_SHUTDOWN, EXT4_GOING_FLAGS_NOLOGFLUSH
	if chance != nil {
		if err := e.background(chance); err != nil {
			return nil, err
		}
	}
	err := e.onRoot(func(fd int) error { return unix.IoctlSetPointerInt(fd, shutdown, noLogFlush) })
	_ = e.Close() // may fail after the shutdown
	for _, file := range e.watched {
		_ = file.Close()
	}
	e.watched = nil
	if err := errors.Join(err, unix.Unmount(e.mountPoint, 0), e.mount()); err != nil {
		return nil, err
	}
	return ReadState(os.DirFS(e.Path))
}

// background does some of what the kernel may do at any time: write pages back, and commit the journal.
func (e *ext4) background(chance *rand.Rand) error {
	for _, file := range e.Files {
		if file != nil && chance.IntN(2) == 0 {
			const writeAndWait = unix.SYNC_FILE_RANGE_WRITE | unix.SYNC_FILE_RANGE_WAIT_AFTER
			offset, length := chance.Int64N(3)*PageSize, chance.Int64N(3)*PageSize
			if err := unix.SyncFileRange(int(file.Fd()), offset, length, writeAndWait); err != nil {
				return err
			}
		}
	}
	if chance.IntN(2) == 0 {
		return e.onRoot(unix.Fsync)
	}
	return nil
}

// TestModelAllowsWhatExt4LeavesInNamespaces catches a guarantee that ext4 does not give, and a model that permits much
// more loss than ext4 shows.
func TestModelAllowsWhatExt4LeavesInNamespaces(t *testing.T) {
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
	require.NoError(t, os.Mkdir(mountPoint, DirMode))
	if out, err := exec.Command("mkfs.ext4", "-q", "-b", "4096", "-E", "lazy_itable_init=0,lazy_journal_init=0", image,
		"64M").CombinedOutput(); err != nil {
		t.Skipf("needs mkfs.ext4: %v: %s", err, out)
	}
	out, err := exec.Command("losetup", "--find", "--show", image).CombinedOutput()
	if err != nil {
		t.Skipf("needs a loop device: %v: %s", err, out)
	}
	e := &ext4{Dir{Path: filepath.Join(mountPoint, "data")}, strings.TrimSpace(string(out)), mountPoint, nil}
	defer func() { require.NoError(t, exec.Command("losetup", "--detach", e.device).Run()) }()
	require.NoError(t, e.mount())
	defer func() { require.NoError(t, unix.Unmount(mountPoint, 0)) }()

	stats, err := Run(Config{Rules: Ext4, New: e.reset, Sequences: 60, Skip: []Kind{FailedFsync},
		Want: LostName | LostMode | LostTruncation | LostAppend | LostOverwrite | KeptName | KeptData})
	require.NoError(t, err)
	t.Logf("%+v", stats)
	require.Greater(t, stats.Minimal, stats.Sequences/3, "ext4 rarely loses as much as the model permits")
}
