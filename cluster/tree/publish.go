//go:build linux

package tree

import (
	"encoding/binary"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

const (
	// publishedMark separates a node's working directory from the rest of a link's target. It does not change what the
	// path refers to, and tells these links from the user's own, even after coup was killed.
	publishedMark = "/././"
	// maxPublished limits the links, for nodes that keep all their data in the working directory.
	maxPublished = 100
)

// A Publisher lets clients read the files that nodes create in their private working directories, such as an access
// token. For each new name, it keeps a symbolic link in this process's working directory until it is closed. The files
// stay where they are, so they remain subject to disk faults, and PrepareWorkDir hides the links from other nodes.
//
// If several nodes create the same name, the link leads to the node that started first. A Publisher never replaces a
// file of the user, or a link of another run that is still going on. It ignores all errors, because most clients need
// no such file. The zero value is ready to use.
type Publisher struct {
	// OwnMounts says that this process and its clients have a mount namespace of their own. Concurrent runs can then
	// publish the same name; see sharedName. Otherwise the first of them gets it.
	OwnMounts bool

	mu      sync.Mutex
	own     string            // this process's working directory
	events  *os.File          // from inotify; nil before the first Watch
	dirs    []string          // the nodes' working directories
	locks   *os.File          // own, with a lock for each of dirs and each shared link; see lockOf
	watched map[int32]string  // relative paths of directories, by watch descriptor
	links   map[string]string // targets, by relative path
	mounted bool              // all links lead through sharedName
	closed  bool
}

// Watch publishes what a node creates in dir, a result of WorkDir. Call it after each PrepareWorkDir.
func (p *Publisher) Watch(dir string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if dir == "" || p.closed || p.events == nil && p.open() != nil {
		return
	}
	if !slices.Contains(p.dirs, dir) {
		p.dirs = append(p.dirs, dir)
		p.hold(dir, unix.F_RDLCK)
	}
	raw, err := p.events.SyscallConn()
	if err != nil {
		return
	}
	const changes = unix.IN_CREATE | unix.IN_DELETE | unix.IN_MOVE | unix.IN_DONT_FOLLOW | unix.IN_ONLYDIR
	for queue := []string{"."}; len(queue) > 0; queue = queue[1:] {
		_ = raw.Control(func(fd uintptr) {
			if id, err := unix.InotifyAddWatch(int(fd), filepath.Join(dir, queue[0]), changes); err == nil {
				p.watched[int32(id)] = queue[0]
			}
		})
		entries, _ := os.ReadDir(filepath.Join(dir, queue[0]))
		for _, entry := range entries {
			name := filepath.Join(queue[0], entry.Name())
			if !entry.IsDir() {
				continue
			}
			// A directory that only the node has is published as a whole.
			if info, err := os.Lstat(filepath.Join(p.own, name)); err == nil && info.IsDir() {
				queue = append(queue, name)
			}
		}
	}
}

func (p *Publisher) open() (err error) {
	if p.own, err = os.Getwd(); err != nil {
		return err
	}
	if p.locks, err = os.Open(p.own); err != nil {
		return err
	}
	fd, err := unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK)
	if err != nil {
		_ = p.locks.Close()
		return err
	}
	p.events, p.watched, p.links = os.NewFile(uintptr(fd), "inotify"), map[int32]string{}, map[string]string{}
	go p.follow()
	return nil
}

// follow handles events until Close.
func (p *Publisher) follow() {
	for buffer := make([]byte, 64<<10); ; {
		n, err := p.events.Read(buffer)
		if err != nil {
			return
		}
		p.mu.Lock()
		for event := buffer[:n]; len(event) >= unix.SizeofInotifyEvent && !p.closed; {
			id, end := int32(binary.NativeEndian.Uint32(event)), unix.SizeofInotifyEvent+binary.NativeEndian.Uint32(event[12:])
			if name := unix.ByteSliceToString(event[unix.SizeofInotifyEvent:end]); name != "" {
				p.update(filepath.Join(p.watched[id], name))
			}
			event = event[end:]
		}
		p.mu.Unlock()
	}
}

// update makes the link with a relative path lead to the first node that has that path, or removes it if none has.
func (p *Publisher) update(name string) {
	for _, mirrored := range p.watched {
		if mirrored == name { // no node has created it, even if the original is gone
			return
		}
	}
	link, target := filepath.Join(p.own, name), ""
	for _, dir := range p.dirs {
		// A link to this very path is one of PrepareWorkDir, for a file that the user has removed since.
		mirrored, _ := os.Readlink(filepath.Join(dir, name))
		if _, err := os.Lstat(filepath.Join(dir, name)); err == nil && mirrored != link {
			target = dir + publishedMark + name
			break
		}
	}
	if target == p.links[name] {
		return
	}
	if p.links[name] == "" && len(p.links) == maxPublished {
		return
	}
	exclusively(p.own, func() {
		if p.withdraw(name); target != "" && p.publish(name, target) {
			p.links[name] = target
		}
	})
}

// publish makes a relative path lead to target, and reports whether that worked.
func (p *Publisher) publish(name, target string) bool {
	removeAbandoned(p.own, name)
	link := filepath.Join(p.own, name)
	if _, err := os.Lstat(link); err == nil {
		if dir, _ := publisherOf(p.own, name); dir != sharedDir(p.own) {
			return false
		}
	}
	if p.mountShared() {
		return p.publishShared(name, target)
	}
	p.OwnMounts = false // the links must all be of one kind
	return os.Symlink(target, filepath.Join(p.own, name)) == nil
}

func (p *Publisher) withdraw(name string) {
	if p.mounted && p.links[name] != "" {
		p.withdrawShared(name)
	} else if target, err := os.Readlink(filepath.Join(p.own, name)); err == nil && target == p.links[name] {
		_ = os.Remove(filepath.Join(p.own, name))
	}
	delete(p.links, name)
}

// Close removes the links.
func (p *Publisher) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.links) > 0 || p.mounted {
		exclusively(p.own, func() {
			for name := range p.links {
				p.withdraw(name)
			}
			p.unmountShared()
		})
	}
	if p.closed = true; p.events != nil {
		_, _ = p.events.Close(), p.locks.Close()
	}
}

// publisherOf returns the working directory of the node to which a link in own leads. ok is false unless a Publisher
// has made the link.
func publisherOf(own, name string) (dir string, ok bool) {
	target, _ := os.Readlink(filepath.Join(own, name))
	dir, ok = strings.CutSuffix(target, publishedMark+name)
	return dir, ok && filepath.IsAbs(dir)
}

// lockOf returns the lock that a Publisher holds on this process's working directory while it uses a path. The kernel
// releases it even if coup is killed. Whether the path exists shows nothing: a killed run leaves it behind, and another
// run's may be in a different mount namespace.
func lockOf(path string, kind int16) *unix.Flock_t {
	return &unix.Flock_t{Type: kind, Start: int64(crc32.ChecksumIEEE([]byte(path))), Len: 1}
}

// hold takes or releases the lock for a path.
func (p *Publisher) hold(path string, kind int16) {
	_ = unix.FcntlFlock(p.locks.Fd(), unix.F_OFD_SETLK, lockOf(path, kind))
}

// removeAbandoned removes a link of a Publisher, or sharedName, from own if no run uses it.
// Call it exclusively.
func removeAbandoned(own, name string) {
	used, published := publisherOf(own, name)
	remove := unix.Unlink
	switch {
	case name == sharedName:
		used, remove = sharedDir(own), unix.Rmdir
	case !published:
		return
	case used == sharedDir(own):
		used = sharedTarget(own, name)
	}
	file, err := os.Open(own)
	if err != nil {
		return
	}
	defer file.Close()
	if lock := lockOf(used, unix.F_WRLCK); unix.FcntlFlock(file.Fd(), unix.F_OFD_GETLK, lock) != nil ||
		lock.Type == unix.F_UNLCK {
		_ = remove(filepath.Join(own, name))
	}
}
