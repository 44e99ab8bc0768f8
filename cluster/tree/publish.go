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
	mu      sync.Mutex
	own     string            // this process's working directory
	events  *os.File          // from inotify; nil before the first Watch
	dirs    []string          // the nodes' working directories
	locks   *os.File          // own, with a lock for each of dirs; see lockOf
	watched map[int32]string  // relative paths of directories, by watch descriptor
	links   map[string]string // targets, by relative path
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
		_ = unix.FcntlFlock(p.locks.Fd(), unix.F_OFD_SETLK, lockOf(dir, unix.F_RDLCK))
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
	p.withdraw(name)
	if target == "" || len(p.links) == maxPublished {
		return
	}
	removeAbandoned(p.own, name)
	if os.Symlink(target, link) == nil {
		p.links[name] = target
	}
}

func (p *Publisher) withdraw(name string) {
	if target, err := os.Readlink(filepath.Join(p.own, name)); err == nil && target == p.links[name] {
		_ = os.Remove(filepath.Join(p.own, name))
	}
	delete(p.links, name)
}

// Close removes the links.
func (p *Publisher) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for name := range p.links {
		p.withdraw(name)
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

// lockOf returns the lock that a Publisher holds on this process's working directory while it publishes dir. The kernel
// releases it even if coup is killed. Whether dir exists shows nothing: a killed run leaves it behind, and another
// run's may be in a different mount namespace.
func lockOf(dir string, kind int16) *unix.Flock_t {
	return &unix.Flock_t{Type: kind, Start: int64(crc32.ChecksumIEEE([]byte(dir))), Len: 1}
}

// removeAbandoned removes a link in own if a run that was killed has left it there.
func removeAbandoned(own, name string) {
	dir, published := publisherOf(own, name)
	if !published {
		return
	}
	file, err := os.Open(own)
	if err != nil {
		return
	}
	defer file.Close()
	if lock := lockOf(dir, unix.F_WRLCK); unix.FcntlFlock(file.Fd(), unix.F_OFD_GETLK, lock) != nil ||
		lock.Type == unix.F_UNLCK {
		_ = os.Remove(filepath.Join(own, name))
	}
}
