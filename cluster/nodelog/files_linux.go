package nodelog

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"io/fs"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

const (
	maxOpen     = 1024   // files of a node that are followed at a time
	maxSilent   = 128    // beyond this many, a file is followed only once it holds text
	maxEntries  = 20_000 // that a periodic search visits below a root
	allEntries  = math.MaxInt
	anchorBytes = 64
	nameBytes   = 200
)

// A follower copies the text that a node appends to its log files. It keeps them open, so it follows a rotation.
type follower struct {
	kept     string
	roots    []string
	optional []string                 // as in cluster.Traits.OptionalLogs
	copyOf   func(path string) string // see Recorder.SetCopies; may be nil
	since    time.Time
	searched bool // the files that existed at first are known
	open     map[fileID]*source
	// announced holds the logs that the node has opened since the last search, and their sizes before that.
	announced map[string]int64
	waiting   map[fileID]int64 // the files that are not followed yet, and the offset at which they would be
	start     int              // as in Entry
	lossy     bool             // it has recorded a loss
	buffer    []byte
}

type fileID struct {
	major, minor uint32
	inode        uint64
}

// A source is a log file of the node.
type source struct {
	file     *os.File
	id       fileID
	path     string  // at which it was found; empty once it has been rotated
	name     string  // within its root
	copied   *Writer // nil until it has text
	messages bool    // some of that text was meant for people
	offset   int64
	anchor   []byte // the bytes before the offset, which change if the file is written again
}

// discover finds the log files below the roots, and those that the processes have open. processes are directories in
// /proc.
func (f *follower) discover(processes []string, entries int) {
	f.addAnnounced()
	for _, root := range f.roots {
		left := entries
		_ = filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error { // files come and go
			if name := strings.TrimPrefix(path, root); err == nil && isLogName(name) {
				f.addEntry(path, name, entry.Type())
			}
			if left--; left == 0 {
				return fs.SkipAll
			}
			return nil
		})
	}
	f.searched = true
	for _, process := range processes {
		descriptors, _ := os.ReadDir(process + "/fd")
		for _, fd := range descriptors {
			link := process + "/fd/" + fd.Name()
			path, _ := os.Readlink(link)
			if !filepath.IsAbs(path) || strings.HasPrefix(path, "/dev/") ||
				fd.Name() != "1" && fd.Name() != "2" && !isLogName(path) && !datedSuffix.MatchString(path) ||
				f.searchedInPlace(path) {
				continue
			}
			if info, err := fd.Info(); err != nil || info.Mode()&0o200 == 0 { // it is open only for reading
				continue
			}
			if i := slices.IndexFunc(f.roots, func(root string) bool { return strings.HasPrefix(path, root+"/") }); i >= 0 {
				f.add(path, strings.TrimPrefix(path, f.roots[i]), false)
			} else if own := f.ownVersion(path); own != path {
				f.addCopy(own, path)
			} else if !onFUSE(process, fd.Name()) {
				f.add(link, path, false)
			}
		}
	}
}

// ownVersion returns where this process finds the file that the node writes at a path.
func (f *follower) ownVersion(path string) string {
	if f.copyOf == nil {
		return path
	}
	return cmp.Or(f.copyOf(path), path)
}

// addCopy follows the node's own version of a file. It skips the text that was copied from the original.
func (f *follower) addCopy(own, original string) {
	s := f.add(own, original, false)
	if s == nil || s.offset > 0 {
		return
	}
	file, err := os.Open(original)
	if err != nil {
		return
	}
	defer file.Close()
	size, _ := file.Seek(0, io.SeekEnd)
	inherited := source{file: file, offset: size}
	if s.seek(size); !bytes.Equal(s.anchor, inherited.before()) { // the node has replaced that text
		s.seek(0)
	}
}

// addEntry follows a directory entry that is named like a log. A symbolic link counts if it names a file beside it, as
// after a rotation by date. It is not resolved, because its path holds only in the node's view of the file system.
func (f *follower) addEntry(path, name string, mode fs.FileMode) {
	if mode&fs.ModeSymlink != 0 {
		target, _ := os.Readlink(path)
		path = filepath.Join(filepath.Dir(path), filepath.Base(target))
		info, err := os.Lstat(path)
		if err != nil {
			return
		}
		mode = info.Mode()
	}
	if !mode.IsRegular() {
		return
	}
	if s := f.add(path, name, f.searched); s != nil && f.searched {
		f.addRotated(s)
	}
}

func (f *follower) searchedInPlace(path string) bool {
	return filepath.Dir(path) == f.kept && filepath.Ext(path) == ".log"
}

// announce notes a log that may not exist yet, unless a search of the roots finds it anyway.
func (f *follower) announce(path string, size int64) {
	below := func(dir string) bool { return strings.HasPrefix(path, dir+"/") }
	if _, known := f.announced[path]; !known && len(f.announced) < maxOpen && !f.searchedInPlace(path) &&
		!slices.ContainsFunc(f.roots, below) && !below("/proc") && filepath.Dir(path) != "/dev" {
		f.announced[path] = size
	}
}

// addAnnounced follows the announced logs that exist by now.
func (f *follower) addAnnounced() {
	for path, size := range f.announced {
		own := f.ownVersion(path)
		if _, err := os.Stat(own); err != nil {
			continue
		}
		delete(f.announced, path)
		if s := f.add(own, path, false); s != nil {
			s.seek(size)
		}
	}
}

// openUnnoticed opens a file so that reads leave its access time unchanged, which then shows whether the node reads it.
func openUnnoticed(path string) (*os.File, error) {
	file, err := os.OpenFile(path, os.O_RDONLY|unix.O_NOATIME, 0)
	if errors.Is(err, unix.EPERM) { // it belongs to another user
		return os.Open(path)
	}
	return file, err
}

// onFUSE reports whether a descriptor may be on coup's file system, where a read would be subject to the node's faults.
func onFUSE(process, fd string) bool {
	info, _ := os.ReadFile(process + "/fdinfo/" + fd)
	_, id, _ := strings.Cut(string(info), "mnt_id:\t")
	id, _, _ = strings.Cut(id, "\n")
	mounts, _ := os.ReadFile(process + "/mountinfo")
	for line := range strings.Lines(string(mounts)) {
		if strings.HasPrefix(line, id+" ") {
			return strings.Contains(line, " - fuse")
		}
	}
	return true
}

// add follows a file, unless it does so already. It skips the content of an older file, which may be that of another
// run. isNew is assumed if the file system does not record when a file was created. It returns nil unless it has
// begun to follow the file.
func (f *follower) add(path, name string, isNew bool) *source {
	var info unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_BASIC_STATS|unix.STATX_BTIME, &info)
	id := fileID{info.Dev_major, info.Dev_minor, info.Ino}
	if err != nil || info.Mode&unix.S_IFMT != unix.S_IFREG || f.open[id] != nil {
		return nil
	}
	if info.Mask&unix.STATX_BTIME != 0 {
		const tick = 10 * time.Millisecond // by which the kernel's timestamps lag
		age := f.since.Sub(time.Unix(info.Btime.Sec, int64(info.Btime.Nsec)))
		isNew = age < 0 || f.searched && age < tick
	}
	offset, waited := f.waiting[id]
	if !waited && !isNew {
		offset = int64(info.Size)
	}
	f.waiting[id] = offset
	if len(f.open) >= maxSilent && offset == int64(info.Size) {
		return nil
	}
	file, err := openUnnoticed(path)
	if err != nil {
		gone := errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ESRCH)
		if !gone && offset < int64(info.Size) && !isOptional(f.optional, name) {
			f.lose("%v", err)
		}
		return nil
	}
	s := &source{file: file, id: id, path: path, name: name}
	if !f.admits(s, int64(info.Size)) {
		_ = file.Close()
		return nil
	}
	delete(f.waiting, id)
	f.open[id] = s
	s.seek(offset)
	return s
}

// admits reports whether there is room to follow a file. Binary segments must not crowd out a log.
func (f *follower) admits(s *source, size int64) bool {
	if len(f.open) < maxSilent {
		return true
	}
	s.seek(size)
	if !isText(s.anchor) && utf16Of(s.head()) == nil {
		return false
	}
	if len(f.open) == maxOpen {
		f.lose("%s exceeds the limit of %d log files", s.name, maxOpen)
	}
	return len(f.open) < maxOpen
}

// lose records the first loss.
func (f *follower) lose(format string, arguments ...any) {
	if !f.lossy {
		f.lossy = true
		Lost(f.kept, format, arguments...)
	}
}

func (s *source) seek(offset int64) {
	s.offset = offset
	s.anchor = s.before()
}

func (s *source) before() []byte {
	text := make([]byte, min(s.offset, anchorBytes))
	n, _ := s.file.ReadAt(text, s.offset-int64(len(text)))
	return text[:n]
}

// head returns the first bytes of the file.
func (s *source) head() []byte {
	head := make([]byte, headBytes)
	n, _ := s.file.ReadAt(head, 0)
	return head[:n]
}

// copy copies the new text of all files, and forgets those that have been removed.
func (f *follower) copy() {
	f.addAnnounced()
	for _, s := range slices.Collect(maps.Values(f.open)) {
		var info unix.Stat_t
		err := unix.Fstat(int(s.file.Fd()), &info)
		if !bytes.Equal(s.before(), s.anchor) {
			f.recoverTruncated(s)
			s.seek(0)
		}
		f.copyRest(s)
		removed := err != nil || info.Nlink == 0
		f.followRotation(s, removed)
		if removed {
			s.close()
			delete(f.open, s.id)
		}
	}
}

// copyRest copies the text after a file's offset. It is dated by the file's last change.
func (f *follower) copyRest(s *source) {
	info, err := s.file.Stat()
	for err == nil && s.offset < info.Size() {
		f.buffer = slices.Grow(f.buffer, chunkBytes)
		n, _ := s.file.ReadAt(f.buffer[:chunkBytes], s.offset)
		head := s.head()
		text, n := decode(head, f.buffer[:n])
		if len(text) == 0 {
			return // it has just been truncated, or its next character is incomplete
		}
		hole := len(text) - len(bytes.TrimLeft(text, "\x00"))
		if hole > 0 && s.copied != nil && utf16Of(head) == nil {
			s.seek(s.offset + int64(hole)) // its writer has kept its offset through a truncation
			continue
		}
		if !s.messages && !holdsText(head, text) {
			s.seek(info.Size())
			return
		}
		if s.copied == nil {
			s.copied, err = Open(f.kept, copyName(s.name), f.start)
		}
		if err == nil {
			err = s.copied.Add(slices.MaxFunc([]time.Time{info.ModTime(), f.since}, time.Time.Compare), text)
		}
		s.messages = s.messages || isText(text) && IsMessage(string(text[:min(len(text), 1<<10)]))
		s.seek(s.offset + int64(n))
	}
	if err != nil {
		f.lose("%v", err)
	}
}

// copyName returns the source for the copy of a log file.
func copyName(name string) string {
	name = strings.NewReplacer("/", "-", "\t", "-", "\n", "-").Replace(strings.TrimSuffix(name, ".log"))
	return copyPrefix + strings.ToValidUTF8(name[max(0, len(name)-nameBytes):], "") + ".log"
}

func (f *follower) close() {
	for _, s := range f.open {
		s.close()
	}
}

func (s *source) close() {
	_ = s.file.Close()
	if s.copied != nil {
		_ = s.copied.Close() // it is not buffered
	}
}
