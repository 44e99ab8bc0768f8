//go:build linux

package powerfs

import (
	"context"
	"path"
	"strings"
	"syscall"
	"time"
)

// An Op names a kind of call that changes the disk.
type Op string

// The calls that a Hook sees. A write to a file opened with O_SYNC or O_DSYNC is a write followed by an fdatasync, and
// an open with O_TRUNC is a truncate.
const (
	OpCreate    Op = "create" // of a regular file, a socket or a FIFO
	OpWrite     Op = "write"
	OpFsync     Op = "fsync"
	OpFdatasync Op = "fdatasync"
	OpSyncfs    Op = "syncfs" // or sync
	OpTruncate  Op = "truncate"
	OpFallocate Op = "fallocate"
	OpRename    Op = "rename"
	OpLink      Op = "link"
	OpSymlink   Op = "symlink"
	OpUnlink    Op = "unlink"
	OpMkdir     Op = "mkdir"
	OpRmdir     Op = "rmdir"
	OpSetattr   Op = "setattr" // chmod, chown, utimes, or a change of extended attributes
)

// A Call describes a call that is about to change the disk.
type Call struct {
	Op Op
	// Path is relative to the data directory, which itself is ".". It is empty for a file that has no name.
	Path string
	// To is the new name in a rename or a link.
	To string
	// Offset is the position of a write.
	Offset int64
	// Inode identifies the file or directory across renames. It is 0 if the call creates it.
	Inode uint64
	// Dir reports whether Path is a directory.
	Dir bool
	// Dirty is set for an fsync or fdatasync of a file that has unsynced data.
	Dirty bool
	// Commits is set for an fsync or fdatasync of a file if it would commit the whole journal.
	Commits bool
}

// A Hook runs before each call that changes the disk, concurrently and without any lock of the Disk held. It may block.
// If it returns an errno other than 0, the call fails with that errno and changes nothing, except that a failed fsync
// drops the file's dirty pages as Linux does.
//
// ctx is canceled by Release, and a blocked hook must then return. To cut the power before a call, start the kill in
// another goroutine, wait for ctx, and return EIO: the caller is dead before it can see that error. The hook is not
// called between Release and the next Serve.
type Hook func(ctx context.Context, call Call) syscall.Errno

// SetHook installs a hook, or removes it if hook is nil. The hook stays installed when the node restarts.
func (d *Disk) SetHook(hook Hook) { d.hook.Store(&hook) }

// TearSync marks the fsync that a Hook is blocking as partly done. If the power is then cut with a source of
// randomness, the file's new size may be durable while some of its pages are not.
func (d *Disk) TearSync(call Call) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.torn = call.Inode
}

// CommitJournal makes all changes of names and metadata durable, as ext4's periodic commit does. Followed by Lose
// without randomness, it gives the outcome in which names survive and unsynced data does not.
func (d *Disk) CommitJournal() {
	d.mu.Lock()
	defer d.unlock()
	d.commitOldest(len(d.journal))
}

// before precedes each call that changes the disk: it counts the call and runs the hook. request is the context of the
// kernel's request. d.mu must not be held.
func (d *Disk) before(request context.Context, describe func() Call) syscall.Errno {
	d.mu.Lock()
	d.finishFlushes(time.Now())
	d.unlock()
	d.Faults.CountChange()
	hook := d.hook.Load()
	if hook == nil || *hook == nil {
		return 0
	}
	power := d.Faults.Power()
	if power.Err() != nil {
		return 0
	}
	errno := (*hook)(power, describe())
	if errno != 0 && power.Err() != nil {
		awaitKill(request)
	}
	return errno
}

// killGrace bounds awaitKill, because the kernel never interrupts requests of its own, such as writeback.
const killGrace = 2 * time.Second

// awaitKill delays the failure of a call during a power loss until SIGKILL has reached the caller, at which point the
// kernel interrupts the request. Killing a container signals only its first process, and the others would otherwise run
// long enough to see the error and report it.
func awaitKill(request context.Context) {
	select {
	case <-request.Done():
	case <-time.After(killGrace):
	}
}

// relative returns the path of a directory entry, or of n itself if name is empty, as Call.Path has it.
func (n *node) relative(name string) string {
	own := n.Path(n.Root())
	if strings.HasPrefix(own, ".go-fuse.") { // go-fuse's placeholder for a deleted file
		return ""
	}
	return path.Join(".", own, name)
}

// call describes an operation on n itself.
func (n *node) call(op Op) Call {
	return Call{Op: op, Path: n.relative(""), Inode: n.inode.number, Dir: n.IsDir()}
}

// entryCall describes an operation on an entry of the directory n.
func (n *node) entryCall(op Op, name string) Call {
	call := Call{Op: op, Path: n.relative(name)}
	if child := n.GetChild(name); child != nil {
		call.Inode, call.Dir = child.StableAttr().Ino, child.IsDir()
	}
	return call
}

func (n *node) before(request context.Context, op Op) syscall.Errno {
	return n.disk.before(request, func() Call { return n.call(op) })
}
