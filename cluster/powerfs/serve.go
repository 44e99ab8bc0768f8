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
)

// Device is what the kernel offers file systems of other programs by.
const Device = "/dev/fuse"

// Possible reports why this machine has no file systems of programs; nil if it has.
func Possible() error {
	device, err := os.OpenFile(Device, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	return device.Close()
}

// mostWrite is how many bytes the kernel may write at once.
const mostWrite = 1 << 20

// MountOptions are those with which a descriptor of Device is to be mounted before Serve.
func MountOptions(device int) string {
	return fmt.Sprintf("fd=%d,rootmode=40000,user_id=0,group_id=0,default_permissions,allow_other,max_read=%d", device, mostWrite)
}

// serving is one life of the node.
type serving struct {
	server *fuse.Server
	done   chan struct{} // closed when the mount is gone, and nothing more is asked
}

// Serve answers the kernel, which has mounted the descriptor, until that mount is gone. The mount belongs into the
// node's own mount namespace: then it goes with the node, however that ends.
func (d *Disk) Serve(device *os.File) error {
	var stat syscall.Stat_t
	if err := syscall.Stat(d.backing, &stat); err != nil {
		return &os.PathError{Op: "stat", Path: d.backing, Err: err}
	}
	root := &node{disk: d, inode: &inode{number: stat.Ino, kind: syscall.S_IFDIR, root: true}}
	d.mu.Lock()
	d.inodes[stat.Ino] = root.inode
	d.mu.Unlock()
	fd, err := unix.FcntlInt(device.Fd(), unix.F_DUPFD_CLOEXEC, 0)
	if err != nil {
		return err
	}
	forever := 24 * time.Hour // nobody else changes the files
	options := &fs.Options{AttrTimeout: &forever, EntryTimeout: &forever, NegativeTimeout: &forever,
		NullPermissions: true, RootStableAttr: &fs.StableAttr{Ino: stat.Ino},
		MountOptions: fuse.MountOptions{
			FsName: "powerfs", Name: "powerfs", MaxWrite: mostWrite,
			Logger:               log.New(io.Discard, "", 0),  // it would tell the terminal of nodes that are killed
			DisabledCapabilities: fuse.CAP_PASSTHROUGH,        // writes would not be seen here
			ExtraCapabilities:    fuse.CAP_HANDLE_KILLPRIV_V2, // or each write would be asked for rights first
		}}
	server, err := fuse.NewServer(fs.NewNodeFS(root, options), fmt.Sprintf("/dev/fd/%d", fd), &options.MountOptions)
	if err != nil {
		return errors.Join(fmt.Errorf("serve %s: %w", Device, err), syscall.Close(fd))
	}
	s := &serving{server, make(chan struct{})}
	d.On()
	d.serving = s
	go func() {
		defer close(s.done)
		server.Serve()
	}()
	go func() {
		tick := time.NewTicker(time.Second)
		defer tick.Stop()
		for {
			select {
			case now := <-tick.C:
				d.age(now)
			case <-s.done:
				return
			}
		}
	}()
	return nil
}

// Release lets everything go that waits for the disk, and nothing will be durable any more. Call it after the node was
// sent SIGKILL: a process that waits for a file system does not die.
func (d *Disk) Release() { d.Off() }

// Lose takes back what is not durable, once the node's mount is gone. With chance some of it survives: any page that
// was overwritten, a part of what was appended, and names.
func (d *Disk) Lose(ctx context.Context, chance *rand.Rand) (cluster.LostData, error) {
	if err := d.gone(ctx); err != nil {
		return cluster.LostData{}, err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	lost, err := d.undo(chance)
	return lost, errors.Join(err, d.reset())
}

// Keep makes all durable once the node's mount is gone: the program has ended, and the machine went on.
func (d *Disk) Keep(ctx context.Context) error {
	if err := d.gone(ctx); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.reset()
}

func (d *Disk) gone(ctx context.Context) error {
	if d.serving == nil {
		return nil
	}
	select {
	case <-d.serving.done:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("the node is dead, but its file system is still mounted: %w", ctx.Err())
	}
}
