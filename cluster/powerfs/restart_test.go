//go:build linux

package powerfs

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"coup/cluster"
	"coup/internal/testing/durability"
)

// apply mounts an empty disk with the ext4 rules, and applies operations to it.
func apply(t *testing.T, dir string, ops ...durability.Op) *modeled {
	disk, err := mountNew(dir, Rules{})
	require.NoError(t, err)
	m := &modeled{disk, durability.Dir{Path: disk.point}}
	for _, op := range ops {
		require.NoError(t, m.Apply(op), "%v", op)
	}
	return m
}

func opOn(kind durability.Kind, handle int, paths ...string) durability.Op {
	paths = append(paths, "", "")
	return durability.Op{Kind: kind, Handle: handle, Path: paths[0], To: paths[1]}
}

func writeOp(handle int, offset, length int64, fill byte) durability.Op {
	return durability.Op{Kind: durability.Write, Handle: handle, Offset: offset, Length: length, Fill: fill}
}

// Catches an undo log that is applied to files that a fault has replaced while the node was down.
func TestAChangeFromOutsideEndsTheUndoLog(t *testing.T) {
	if !withPrivateMounts(t) {
		return
	}
	dir := memoryDir(t)
	for name, change := range map[string]func(backing string) error{
		"overwrite": func(backing string) error { return os.WriteFile(backing+"/a", []byte("new"), 0o644) },
		"wipe": func(backing string) error {
			return errors.Join(os.RemoveAll(backing), os.Mkdir(backing, 0o755),
				os.WriteFile(backing+"/a", []byte("new"), 0o644))
		},
	} {
		m := apply(t, dir, opOn(durability.Open, 0, "a"), writeOp(0, 0, 3, 1), opOn(durability.Close, 0))
		require.NoError(t, unix.Unmount(m.point, unix.MNT_DETACH))
		time.Sleep(20 * time.Millisecond) // two ticks of the kernel's clock for timestamps
		require.NoError(t, change(m.backing))
		require.NoError(t, onServer(func() error { return m.Restart(t.Context()) }))
		require.NoError(t, m.mount())
		state, err := m.PowerLoss(nil)
		require.NoError(t, err)
		require.Equal(t, "new", string(state["a"].Data), name)
	}
}

func TestAFullDiskAcceptsWritesToReservedSpace(t *testing.T) {
	if !withPrivateMounts(t) {
		return
	}
	m := apply(t, memoryDir(t), opOn(durability.Open, 0, "log"))
	require.NoError(t, unix.Fallocate(int(m.dir.Files[0].Fd()), unix.FALLOC_FL_KEEP_SIZE, 0, 2*pageSize))
	appendWhileFull := func(offset, length int64) error {
		m.Break(cluster.DiskFaults{Room: new(int64)})
		return errors.Join(m.Apply(writeOp(0, offset, length, 1)), m.Apply(opOn(durability.Fsync, 0)))
	}
	require.NoError(t, appendWhileFull(0, 100))
	require.NoError(t, appendWhileFull(100, pageSize), "the first page is no longer unwritten")
	_, err := m.PowerLoss(nil)
	require.NoError(t, errors.Join(err, m.mount(), m.Apply(opOn(durability.Open, 0, "log"))))
	require.NoError(t, appendWhileFull(pageSize+100, pageSize-100), "the reservation was durable")
	require.ErrorIs(t, appendWhileFull(2*pageSize, 1), syscall.ENOSPC)
	require.NoError(t, m.Apply(durability.Op{Kind: durability.Truncate}))
	require.ErrorIs(t, appendWhileFull(0, 1), syscall.ENOSPC, "a truncation frees the reservation")
	_, err = m.PowerLoss(nil)
	require.NoError(t, err)
}

func TestAPowerLossListsTheFilesThatItChanged(t *testing.T) {
	if !withPrivateMounts(t) {
		return
	}
	ops := []durability.Op{opOn(durability.Mkdir, 0, "meta")}
	for _, name := range []string{"log", "table", "renamed", "deleted", "replaced", "untouched"} {
		ops = append(ops, opOn(durability.Open, 0, name), writeOp(0, 0, 10, 1), opOn(durability.Fsync, 0),
			opOn(durability.Close, 0))
	}
	m := apply(t, memoryDir(t), append(ops,
		opOn(durability.Open, 0, "meta/id"), opOn(durability.FsyncDir, 0, "meta"), writeOp(0, 0, 8, 2),
		opOn(durability.Open, 1, "log"), writeOp(1, 10, 5, 2),
		opOn(durability.Open, 2, "table"), writeOp(2, 0, 5, 2),
		opOn(durability.Rename, 0, "renamed", "other"), opOn(durability.Remove, 0, "deleted"),
		opOn(durability.Open, 3, "tmp"), writeOp(3, 0, 4, 2), opOn(durability.Rename, 0, "tmp", "replaced"),
		opOn(durability.Mkdir, 0, "new"))...)
	require.NoError(t, unix.Unmount(m.point, unix.MNT_FORCE|unix.MNT_DETACH))
	_ = m.dir.Close()
	var lost cluster.LostData
	require.NoError(t, onServer(func() (err error) { lost, err = m.Lose(t.Context(), nil); return err }))
	var reported []string
	for _, f := range lost.Files {
		reported = append(reported, f.String())
	}
	require.Equal(t, []string{"`new` no longer exists", "`replaced` has its earlier content again",
		"`deleted` is back, although it had been removed or replaced", "`other` is named `renamed` again",
		"`table` has its earlier content again", "`log` has lost its last 5 bytes", "`meta/id` is now empty"}, reported)
	require.FileExists(t, filepath.Join(m.backing, "renamed"))
}
