//go:build linux

package powerfs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"os"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"coup/cluster"
	"coup/cluster/disktrace"
)

// Device is the kernel's FUSE device.
const Device = "/dev/fuse"

// Possible returns an error if this process cannot use FUSE.
func Possible() error {
	device, err := os.OpenFile(Device, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	return device.Close()
}

// maxTransfer is the largest read or write that the kernel may send, in bytes.
const maxTransfer = 1 << 20

// MountOptions returns the options for mounting an open descriptor of Device, which must happen before Serve.
func MountOptions(device int) string {
	return fmt.Sprintf("fd=%d,rootmode=40000,user_id=0,group_id=0,default_permissions,allow_other,max_read=%d",
		device, maxTransfer)
}

// Serve starts serving a mounted descriptor in the background, until the mount is gone. The mount should be in the
// node's own mount namespace, so that it disappears however the node exits.
func (d *Disk) Serve(device *os.File) error {
	var stat syscall.Stat_t
	if err := syscall.Stat(d.backing, &stat); err != nil {
		return &os.PathError{Op: "stat", Path: d.backing, Err: err}
	}
	d.mu.Lock()
	d.traceBase()
	root := &node{disk: d, inode: d.rootInode(stat.Ino)}
	d.trace(disktrace.Entry{Kind: disktrace.Mount}, root.inode)
	d.unlock()
	fd, err := unix.FcntlInt(device.Fd(), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return err
	}
	forever := 24 * time.Hour // no other process changes the files
	options := &fs.Options{AttrTimeout: &forever, EntryTimeout: &forever, NegativeTimeout: &forever,
		NullPermissions: true, RootStableAttr: &fs.StableAttr{Ino: stat.Ino},
		MountOptions: fuse.MountOptions{
			FsName: "powerfs", Name: "powerfs", MaxWrite: maxTransfer,
			Logger:            log.New(io.Discard, "", 0),  // it would print errors whenever a node is killed
			ExtraCapabilities: fuse.CAP_HANDLE_KILLPRIV_V2, // saves a getxattr before each write
			// The kernel would otherwise drop a file's cached pages whenever it sees a new modification time. A reader could
			// then cache the old content of a page whose write is still in flight.
			ExplicitDataCacheControl: true,
			// With the first, writes would not be seen here. With the second, the kernel would send no fsync after an
			// asynchronous write with O_DSYNC.
			DisabledCapabilities: fuse.CAP_PASSTHROUGH | fuse.CAP_ASYNC_DIO,
		}}
	server, err := fuse.NewServer(directMarker{fs.NewNodeFS(root, options), d}, fmt.Sprintf("/dev/fd/%d", fd),
		&options.MountOptions)
	if err != nil {
		return fmt.Errorf("serve %s: %w", Device, err) // NewServer has closed fd
	}
	unmounted := make(chan struct{})
	d.On()
	d.unmounted = unmounted
	go func() {
		defer close(unmounted)
		server.Serve()
	}()
	go func() {
		tick := time.NewTicker(time.Second)
		defer tick.Stop()
		for {
			select {
			case now := <-tick.C:
				d.age(now)
			case <-unmounted:
				return
			}
		}
	}()
	return nil
}

// rootInode returns the inode of the backing directory, which has the given number.
func (d *Disk) rootInode(number uint64) *inode {
	if d.inodes[number] == nil {
		d.inodes[number] = &inode{number: number, generation: d.tick(), kind: syscall.S_IFDIR, root: true, origin: "."}
	}
	return d.inodes[number]
}

// Release fails all calls that are waiting for the disk, and all later syncs. Call it after killing the node,
// because a process cannot exit while it waits for a FUSE file system.
func (d *Disk) Release() { d.Off() }

// isOff reports whether the node has been killed since the last Serve.
func (d *Disk) isOff() bool { return d.Faults.Power().Err() != nil }

// Lose waits until the mount is gone, and then undoes the changes that are not durable. If chance is not nil, a random
// part of them survives.
func (d *Disk) Lose(ctx context.Context, chance *rand.Rand) (cluster.LostData, error) {
	if err := d.gone(ctx); err != nil {
		return cluster.LostData{}, err
	}
	d.mu.Lock()
	defer d.unlock()
	if err := d.afterExit(); err != nil {
		return cluster.LostData{}, err
	}
	lost, err := d.traceLoss(chance)
	for _, n := range d.inodes {
		if n.content != nil && len(n.content.reserved) > 0 && len(n.links) > 0 {
			d.reserved[n.number] = n.content.reserved
		} else if n.content != nil {
			delete(d.reserved, n.number)
		}
	}
	return lost, errors.Join(err, d.reset())
}

// Keep waits until the mount is gone, and then makes everything durable.
func (d *Disk) Keep(ctx context.Context) error {
	if err := d.gone(ctx); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.reset()
}

func (d *Disk) gone(ctx context.Context) error {
	if d.unmounted == nil {
		return nil
	}
	select {
	case <-d.unmounted:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("the node is dead, but its file system is still mounted: %w", ctx.Err())
	}
}
