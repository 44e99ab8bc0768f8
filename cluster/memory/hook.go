package memory

// A DiskOp is a kind of call that changes a disk.
type DiskOp string

// The calls that change a disk. Opening a file with O_TRUNC is an OpTruncate, and a write to a file that was opened
// with O_SYNC is an OpWrite followed by an OpSync. MkdirAll is one OpMkdir for each directory that it creates.
const (
	OpCreate   DiskOp = "create"
	OpWrite    DiskOp = "write"
	OpTruncate DiskOp = "truncate"
	OpSync     DiskOp = "sync"
	OpRename   DiskOp = "rename"
	OpRemove   DiskOp = "remove"
	OpMkdir    DiskOp = "mkdir"
)

// A DiskCall describes a call that is about to change a disk.
type DiskCall struct {
	Op DiskOp
	// Path is relative to the root of the disk, which is ".", and uses slashes. For an open file it is the current path,
	// which follows renames.
	Path string
	To   string // the new path of an OpRename
	Dir  bool   // Path is a directory
}

// A DiskHook is called before each valid call that changes the disk of a running node, in the goroutine that makes the
// call and with no lock held. If it returns an error, such as syscall.EIO, the call fails with that error and has no
// effect, except that a failed OpSync drops the file's dirty pages as Linux does.
//
// The hook may call [Cluster.PowerOff], after which the call cannot reach the disk, and it may partition or pause
// nodes. It must not call Kill, Stop or Restart, which wait for the node.
type DiskHook func(node string, call DiskCall) error

// SetDiskHook replaces the hook for the disks of all present and future nodes. Call it before [Cluster.Start] to see
// the first start too. A nil hook removes it.
func (c *Cluster) SetDiskHook(hook DiskHook) { c.diskHook.Store(&hook) }

// prepare validates a call and passes it to the hook. check returns the zero DiskCall for a call that changes nothing.
// d.mu must be held. It is released while the hook runs, so check runs again afterwards.
func (d *Disk) prepare(check func() (DiskCall, error)) error {
	call, err := check()
	if err != nil || call.Op == "" {
		return err
	}
	if d.faults.CountChange(); d.hook == nil {
		return nil
	}
	if err := d.callHook(call); err != nil {
		return err
	}
	_, err = check()
	return err
}

// callHook calls the hook, if there is one. d.mu must be held, and is released meanwhile.
func (d *Disk) callHook(call DiskCall) error {
	hook := d.hook
	if hook == nil {
		return nil
	}
	d.mu.Unlock()
	defer d.mu.Lock()
	return hook(call)
}
