//go:build linux

package powerfs

import (
	"errors"
	"fmt"
	"hash/maphash"
	"os"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"coup/cluster/disktrace"
)

// A copier copies directories with their owners, modes, times, extended attributes and hard links. Pages of zeros
// become holes.
type copier struct {
	bytes   int64
	linked  map[uint64]string // the first copy of each inode that has several names
	sources map[uint64]uint64 // the inode numbers of regular files, by those of their copies

	// If hash is set, copies gets a stamp for each path of a copied file. A file in the target that still has its stamp
	// from an earlier copy stays, because creating and removing files takes most of the time.
	hash            func(file string, number uint64) (uint64, error)
	copies, earlier map[string]uint64
}

func newCopier() *copier {
	return &copier{linked: map[uint64]string{}, sources: map[uint64]uint64{}, copies: map[string]uint64{}}
}

// copyTree copies a directory. The target must not exist, unless c.earlier is set.
func (c *copier) copyTree(to, from string) error { return c.copy(to, from+"/.") } // from may be a symbolic link

func (c *copier) copy(to, from string) error {
	var stat, old syscall.Stat_t
	err := syscall.Lstat(from, &stat)
	if err != nil {
		return &os.PathError{Op: "stat", Path: from, Err: err}
	}
	kind, content := stat.Mode&syscall.S_IFMT, uint64(0)
	reusable := c.hash != nil && kind == syscall.S_IFREG && stat.Nlink == 1
	if reusable {
		if content, err = c.hash(from, stat.Ino); err != nil {
			return err
		}
	}
	exists := c.earlier != nil && syscall.Lstat(to, &old) == nil
	if stamp := stampOf(content, &stat, &old); exists && reusable && stamp == c.earlier[to] && !hasXattrs(from) {
		c.copies[to], c.sources[old.Ino] = stamp, stat.Ino
		return c.charge(old.Blocks * 512)
	}
	if exists && (kind != syscall.S_IFDIR || old.Mode&syscall.S_IFMT != kind || hasXattrs(to)) {
		if exists, err = false, os.RemoveAll(to); err != nil {
			return err
		}
	}
	if kind != syscall.S_IFDIR && stat.Nlink > 1 {
		if first, ok := c.linked[stat.Ino]; ok {
			return os.Link(first, to)
		}
		c.linked[stat.Ino] = to
	}
	switch kind {
	case syscall.S_IFDIR:
		err = c.copyDirectory(to, from, exists)
	case syscall.S_IFREG:
		err = c.copyFile(to, from, &stat)
	case syscall.S_IFLNK:
		var target string
		if target, err = os.Readlink(from); err == nil {
			err = os.Symlink(target, to)
		}
	default:
		err = syscall.Mknod(to, stat.Mode, int(stat.Rdev))
	}
	if err != nil {
		return err
	}
	_ = syscall.Lchown(to, int(stat.Uid), int(stat.Gid)) // without root, all files have one owner
	a := attributes{UID: -1, GID: -1, Mode: int64(stat.Mode & 0o7777),
		Times: [2]unix.Timespec{unix.Timespec(stat.Atim), unix.Timespec(stat.Mtim)}}
	if kind == syscall.S_IFLNK {
		a.Mode = -1
	}
	err = errors.Join(a.apply(to),
		eachXattr(from, func(name string, value []byte) error { return unix.Lsetxattr(to, name, value, 0) }))
	if reusable && syscall.Lstat(to, &old) == nil && !hasXattrs(to) {
		c.copies[to] = stampOf(content, &stat, &old)
	}
	return err
}

// stampOf returns a hash that changes if a source file or its copy does. Any write to the copy replaces the time of
// modification that it has got from the source.
func stampOf(content uint64, source, copied *syscall.Stat_t) uint64 {
	of := func(s *syscall.Stat_t) [6]int64 {
		return [...]int64{s.Size, s.Mtim.Nano(), int64(s.Mode), int64(s.Uid), int64(s.Gid), int64(s.Nlink)}
	}
	return maphash.Comparable(disktrace.Seed,
		[...][6]int64{of(source), of(copied), {int64(content), int64(copied.Ino), copied.Ctim.Nano()}})
}

func (c *copier) charge(bytes int64) error {
	if c.bytes += bytes; c.bytes > disktrace.MaxImage {
		return fmt.Errorf("a data directory exceeds the limit of %d MiB", disktrace.MaxImage>>20)
	}
	return nil
}

func hasXattrs(file string) (found bool) {
	_ = eachXattr(file, func(string, []byte) error { found = true; return nil }) // copying reports an error
	return found
}

func (c *copier) copyDirectory(to, from string, exists bool) error {
	entries, err := os.ReadDir(from)
	var old []os.DirEntry
	if err == nil && exists {
		old, err = os.ReadDir(to)
	} else if err == nil {
		err = os.Mkdir(to, 0o700)
	}
	byName := func(a, b os.DirEntry) int { return strings.Compare(a.Name(), b.Name()) }
	for _, e := range old {
		if _, wanted := slices.BinarySearchFunc(entries, e, byName); !wanted && err == nil {
			err = os.RemoveAll(to + "/" + e.Name())
		}
	}
	for _, e := range entries {
		if err == nil {
			err = c.copy(to+"/"+e.Name(), from+"/"+e.Name())
		}
	}
	return err
}

func (c *copier) copyFile(to, from string, source *syscall.Stat_t) error {
	fd, err := syscall.Open(to, syscall.O_WRONLY|syscall.O_CREAT|syscall.O_EXCL|syscall.O_CLOEXEC, 0o600)
	if err != nil {
		return &os.PathError{Op: "create", Path: to, Err: err}
	}
	defer syscall.Close(fd)
	if source.Size > 0 {
		err = eachDataRun(from, func(data []byte, offset int64) error {
			return errors.Join(c.charge(int64(len(data))), writeAll(fd, data, offset))
		})
	}
	var stat syscall.Stat_t
	if err = errors.Join(err, syscall.Fstat(fd, &stat)); err == nil && stat.Size != source.Size {
		err = syscall.Ftruncate(fd, source.Size)
	}
	c.sources[stat.Ino] = source.Ino
	return err
}

// eachDataRun calls do for the runs of pages in a file that are not all zeros.
func eachDataRun(file string, do func(data []byte, offset int64) error) error {
	fd, err := syscall.Open(file, syscall.O_RDONLY|syscall.O_CLOEXEC|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return &os.PathError{Op: "open", Path: file, Err: err}
	}
	defer syscall.Close(fd)
	// Reading ahead would fill the cache with preallocated pages, which then count as data.
	_ = unix.Fadvise(fd, 0, 0, unix.FADV_RANDOM)
	for first, end := range dataRanges(fd, 0, endOfFile/pageSize) {
		if err := eachRunIn(fd, first, end, do); err != nil {
			return err
		}
	}
	return nil
}

// eachRunIn is like eachDataRun, for the pages of an open file from first up to end.
func eachRunIn(fd int, first, end int64, do func(data []byte, offset int64) error) error {
	batch := batches.Get().(*[batchPages * pageSize]byte)
	defer batches.Put(batch)
	for page := first; page < end; page += batchPages {
		size, err := syscall.Pread(fd, batch[:min(end-page, batchPages)*pageSize], page*pageSize)
		if size <= 0 {
			return err
		}
		for from := 0; from < size; from += pageSize {
			to := from
			for to < size && !allZero(batch[to:min(to+pageSize, size)]) {
				to += pageSize
			}
			if to > from {
				if err := do(batch[from:min(to, size)], page*pageSize+int64(from)); err != nil {
					return err
				}
			}
			from = to
		}
	}
	return nil
}

// eachXattr calls do for the extended attributes of a file, except for the labels of security modules.
func eachXattr(file string, do func(name string, value []byte) error) error {
	size, err := unix.Llistxattr(file, nil)
	if size <= 0 {
		return nil // the file system may have none
	}
	names := make([]byte, size)
	if err == nil {
		size, err = unix.Llistxattr(file, names)
	}
	for name := range strings.SplitSeq(string(names[:max(size, 0)]), "\x00") {
		if err != nil || name == "" || strings.HasPrefix(name, "security.") {
			continue
		}
		var value []byte
		if value, err = getXattr(file, name); err == nil {
			err = do(name, value)
		}
	}
	return err
}
