//go:build linux

package powerfs

import (
	"context"
	"math/rand/v2"
	"syscall"

	"coup/cluster"
	"coup/cluster/crashpoint"
)

// crashOps maps calls to the operations of crash points. Changes of attributes are not crash points.
var crashOps = map[Op]crashpoint.Op{
	OpCreate: crashpoint.Create, OpWrite: crashpoint.Write, OpFsync: crashpoint.Fsync, OpFdatasync: crashpoint.Fsync,
	OpTruncate: crashpoint.Truncate, OpFallocate: crashpoint.Allocate, OpRename: crashpoint.Rename,
	OpLink: crashpoint.Link, OpSymlink: crashpoint.Link, OpUnlink: crashpoint.Unlink, OpMkdir: crashpoint.Mkdir,
	OpRmdir: crashpoint.Rmdir,
}

// Watch installs a hook that passes the disk's calls to a watcher. It must precede Serve.
func (d *Disk) Watch(w *crashpoint.Watcher) {
	w.SeesReads, d.opened, d.missed = true, w.Opened, w.Missed
	d.SetHook(func(power context.Context, call Call) syscall.Errno {
		op := crashOps[call.Op]
		if op == "" {
			return 0
		}
		if op == crashpoint.Fsync && call.Dir {
			op = crashpoint.SyncDir
		}
		watched := crashpoint.Call{Op: op, Path: call.Path, To: call.To, SavesNames: call.Commits}
		if w.Call(power, watched, func() { d.TearSync(call) }) != crashpoint.Proceed {
			return syscall.EIO
		}
		return 0
	})
}

// LoseAt is like Lose, but if the node died at a crash point, that point's loss replaces chance.
func (d *Disk) LoseAt(ctx context.Context, loss *crashpoint.Loss, chance *rand.Rand) (cluster.LostData, error) {
	if loss == nil {
		return d.Lose(ctx, chance)
	}
	if err := d.gone(ctx); err != nil {
		return cluster.LostData{}, err
	}
	switch loss.Mode {
	case crashpoint.Process:
		return cluster.LostData{}, d.Restart(ctx)
	case crashpoint.Names:
		d.CommitJournal()
	}
	return d.Lose(ctx, loss.Chance)
}
