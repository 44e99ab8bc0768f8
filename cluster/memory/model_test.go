package memory

import (
	"errors"
	"math/rand/v2"
	"os"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	disks "coup/cluster/disk"
	"coup/host"
	"coup/internal/testing/durability"
)

// TestPowerLossFollowsTheModel checks both directions: nothing that is guaranteed is lost, and everything that may be
// lost sometimes is.
func TestPowerLossFollowsTheModel(t *testing.T) {
	for own, model := range []durability.Rules{ext4: durability.Ext4, xfs: durability.XFS, posix: durability.POSIX} {
		stats, err := durability.Run(durability.Config{
			Rules: model, Sequences: 1500, Exact: true,
			Want: model.Outcomes() &^ durability.LostMode,
			Skip: []durability.Kind{durability.Allocate, durability.PunchHole, durability.Fdatasync,
				durability.FdatasyncDir, durability.Link, durability.Chmod, durability.OpenDirect},
			New: func() (durability.FileSystem, error) {
				return &modelDisk{disk: newDisk(rules(own), disks.NewFaults())}, nil
			},
		})
		require.NoError(t, err)
		t.Log(model, stats)
	}
}

// A modelDisk adapts a Disk to package durability.
type modelDisk struct {
	disk  *Disk
	files [durability.Handles]host.File
}

func (m *modelDisk) Apply(op durability.Op) (err error) {
	switch f := m.files[op.Handle]; op.Kind {
	case durability.Open, durability.OpenTrunc, durability.OpenSync:
		flag := map[durability.Kind]int{durability.OpenTrunc: os.O_TRUNC, durability.OpenSync: os.O_SYNC}[op.Kind]
		m.files[op.Handle], err = m.disk.OpenFile(op.Path, os.O_RDWR|os.O_CREATE|flag, 0o644)
	case durability.Close:
		err, m.files[op.Handle] = f.Close(), nil
	case durability.Write:
		_, err = f.WriteAt(op.Data(), op.Offset)
	case durability.WriteInFsync:
		op.Kind = durability.Write
		var written error
		write := sync.OnceFunc(func() { written = m.Apply(op) })
		m.disk.atNextSync(write)
		err = f.Sync()
		m.disk.atNextSync(nil)
		write() // an fsync that has nothing to write does not wait
		err = errors.Join(err, written)
	case durability.FailedFsync:
		m.disk.faults.Break(cluster.DiskFaults{SyncFails: true})
		err = f.Sync()
		m.disk.faults.Break(cluster.DiskFaults{})
	case durability.Restart:
		m.disk, m.files = m.disk.afterExit(), [durability.Handles]host.File{}
	case durability.Truncate:
		err = f.Truncate(op.Length)
	case durability.Fsync:
		err = f.Sync()
	case durability.FsyncDir:
		if f, err = m.disk.OpenFile(op.Path, os.O_RDONLY, 0); err == nil {
			err = errors.Join(f.Sync(), f.Close())
		}
	case durability.Mkdir:
		err = m.disk.MkdirAll(op.Path, 0o755)
	case durability.Remove:
		err = m.disk.Remove(op.Path)
	case durability.Rename, durability.RenameDir:
		err = m.disk.Rename(op.Path, op.To)
	case durability.Syncfs:
		m.disk.syncAll()
		for _, f := range m.files { // syncAll is for dead nodes, so it skips files that are open but removed
			if f != nil {
				f.(*file).inode.writeBack()
			}
		}
	default:
		err = errors.ErrUnsupported
	}
	return err
}

func (m *modelDisk) PowerLoss(random *rand.Rand) (durability.State, error) {
	left, _ := m.disk.AfterPowerLoss(random)
	state := durability.State{}
	left.root.walk(".", func(name string, i *inode) {
		state[name] = durability.Entry{Dir: i.isDir(), Data: i.cached.bytes()}
	})
	delete(state, ".")
	return state, nil
}
