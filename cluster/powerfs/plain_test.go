//go:build linux

package powerfs

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"coup/internal/testing/durability"
)

// A program makes system calls in a directory.
type program struct {
	root string
	fds  [3]int // -1 if closed
}

func newProgram(root string) *program { return &program{root, [3]int{-1, -1, -1}} }

func (p *program) close() {
	for _, fd := range p.fds {
		_ = unix.Close(fd) // may be closed already
	}
}

func (p *program) path(name string) string { return p.root + "/" + name }

// A step is a system call with its arguments. It returns what the program sees.
type step struct {
	name string
	run  func(p *program) any
}

func describe(stat *unix.Stat_t, err error) string {
	if err != nil {
		return err.Error()
	}
	if stat.Mode&unix.S_IFMT == unix.S_IFDIR {
		stat.Size = 0
	}
	return fmt.Sprintf("mode %o, %d links, %d bytes, owner %d:%d", stat.Mode, stat.Nlink, stat.Size, stat.Uid, stat.Gid)
}

func oneOf[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

// randomStep returns a call that may well fail.
func randomStep(r *rand.Rand) step {
	name := func() string { return oneOf(r, "a", "a", "a", "b", "b", "c", "d", "d", "d/a", "d/b", "a/b", "d/a/b") }
	a, b, slot := name(), name(), r.IntN(3)
	mode := oneOf[uint32](r, 0, 0o600, 0o644, 0o666, 0o755, 0o777, 0o1777)
	offset, length := oneOf(r, 0, 4096, r.Int64N(10000)), oneOf(r, 4096, 1+r.Int64N(10000))
	data := bytes.Repeat([]byte{byte(1 + r.IntN(255))}, int(length))
	flags := oneOf(r, unix.O_RDWR, unix.O_RDWR, unix.O_RDWR, unix.O_WRONLY, unix.O_RDONLY) | unix.O_NONBLOCK |
		oneOf(r, 0, unix.O_CREAT, unix.O_CREAT, unix.O_CREAT|unix.O_EXCL) |
		oneOf(r, 0, 0, 0, unix.O_TRUNC, unix.O_APPEND, unix.O_SYNC, unix.O_NOFOLLOW)
	renameFlags := oneOf[uint](r, 0, 0, unix.RENAME_NOREPLACE, unix.RENAME_EXCHANGE)
	allocate := oneOf[uint32](r, 0, unix.FALLOC_FL_KEEP_SIZE, unix.FALLOC_FL_KEEP_SIZE|unix.FALLOC_FL_PUNCH_HOLE)
	self := func(p *program) string { return fmt.Sprint("/proc/thread-self/fd/", p.fds[slot]) }
	open := func(p *program, path string, flags int) any {
		fd, err := unix.Open(path, flags, mode)
		if err == nil {
			_ = unix.Close(p.fds[slot])
			p.fds[slot] = fd
		}
		return err
	}
	result := func(values ...any) any { return values }
	steps := []step{
		{"open", func(p *program) any { return open(p, p.path(a), flags) }},
		{"open", func(p *program) any { return open(p, p.path(a), unix.O_RDWR|unix.O_CREAT) }},
		{"open O_PATH", func(p *program) any { return open(p, p.path(a), unix.O_PATH) }},
		{"open O_TMPFILE", func(p *program) any { return open(p, p.root, unix.O_TMPFILE|unix.O_RDWR) }},
		{"open again", func(p *program) any { return open(p, self(p), flags&^unix.O_CREAT&^unix.O_EXCL) }},
		{"close", func(p *program) any { fd := p.fds[slot]; p.fds[slot] = -1; return unix.Close(fd) }},
		{"pwrite", func(p *program) any { return result(unix.Pwrite(p.fds[slot], data, offset)) }},
		{"pread", func(p *program) any {
			buffer := make([]byte, length)
			n, err := unix.Pread(p.fds[slot], buffer, offset)
			return result(n, err, crc32.ChecksumIEEE(buffer))
		}},
		{"ftruncate", func(p *program) any { return unix.Ftruncate(p.fds[slot], offset) }},
		{"truncate", func(p *program) any { return unix.Truncate(p.path(a), offset) }},
		{"fallocate", func(p *program) any { return unix.Fallocate(p.fds[slot], allocate, offset, length) }},
		{"fsync", func(p *program) any { return unix.Fsync(p.fds[slot]) }},
		{"fstat", func(p *program) any { var s unix.Stat_t; return describe(&s, unix.Fstat(p.fds[slot], &s)) }},
		{"lstat", func(p *program) any { var s unix.Stat_t; return describe(&s, unix.Lstat(p.path(a), &s)) }},
		{"statx", func(p *program) any {
			var s unix.Statx_t
			err := unix.Statx(p.fds[slot], "", unix.AT_EMPTY_PATH|unix.AT_STATX_FORCE_SYNC, unix.STATX_ALL, &s)
			return result(err, s.Nlink, s.Mode)
		}},
		{"fchmod", func(p *program) any { return unix.Fchmod(p.fds[slot], mode) }},
		{"chmod", func(p *program) any { return unix.Chmod(p.path(a), mode) }},
		{"lchown", func(p *program) any { return unix.Lchown(p.path(a), slot, -1) == nil }},
		{"utimes", func(p *program) any {
			var s unix.Stat_t
			err := unix.Utimes(p.path(a), []unix.Timeval{{Sec: 1}, unix.NsecToTimeval(offset * 1e9)})
			return result(err, unix.Stat(p.path(a), &s), s.Mtim)
		}},
		{"setxattr", func(p *program) any { return unix.Fsetxattr(p.fds[slot], "user.x", data[:1], slot) }},
		{"getxattr", func(p *program) any {
			value := make([]byte, 4)
			n, err := unix.Fgetxattr(p.fds[slot], "user.x", value)
			return result(n, err, value)
		}},
		{"removexattr", func(p *program) any { return unix.Fremovexattr(p.fds[slot], "user.x") }},
		{"mkdir", func(p *program) any { return unix.Mkdir(p.path(a), mode) }},
		{"mknod", func(p *program) any { return unix.Mknod(p.path(a), unix.S_IFSOCK|mode, 0) }},
		{"symlink", func(p *program) any { return unix.Symlink(b, p.path(a)) }},
		{"rmdir", func(p *program) any { return unix.Rmdir(p.path(a)) }},
		{"unlink", func(p *program) any { return unix.Unlink(p.path(a)) }},
		{"link", func(p *program) any { return unix.Link(p.path(a), p.path(b)) }},
		{"link a descriptor", func(p *program) any {
			return unix.Linkat(unix.AT_FDCWD, self(p), unix.AT_FDCWD, p.path(a), unix.AT_SYMLINK_FOLLOW)
		}},
		{"rename", func(p *program) any {
			return unix.Renameat2(unix.AT_FDCWD, p.path(a), unix.AT_FDCWD, p.path(b), renameFlags)
		}},
		{"list", func(p *program) any { return snapshot(p.root) }},
	}
	s := oneOf(r, steps...)
	s.name += fmt.Sprintf(" (%s, %s, descriptor %d, flags %#x, mode %o, %d+%d)",
		a, b, slot, flags, mode, offset, length)
	return s
}

// snapshot describes everything under a directory.
func snapshot(root string) string {
	var lines []string
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil || path == root {
			return err
		}
		var stat unix.Stat_t
		line := fmt.Sprint(path[len(root):], " ", describe(&stat, unix.Lstat(path, &stat)))
		content := make([]byte, stat.Size+1)
		_, _ = unix.Lgetxattr(path, "user.x", content[stat.Size:]) // most have none
		if d.Type()&fs.ModeSymlink != 0 {
			_, err = unix.Readlink(path, content)
		} else if d.Type().IsRegular() {
			var fd int
			if fd, err = unix.Open(path, unix.O_RDONLY, 0); err == nil {
				err = errors.Join(readPadded(fd, content[:stat.Size], 0), unix.Close(fd))
			}
		}
		lines = append(lines, fmt.Sprintf("%s, checksum %x", line, crc32.ChecksumIEEE(content)))
		return err
	})
	return fmt.Sprint(strings.Join(lines, "\n"), err)
}

// compare runs the steps on a disk and in a plain directory. Then it cuts the power, which must work for every call,
// including those that package durability does not model: if the last sync was a syncfs, the disk must return to it.
func compare(dir string, steps []step, seed uint64) error {
	plain := filepath.Join(dir, "plain")
	if err := errors.Join(os.RemoveAll(plain), os.Mkdir(plain, 0o755)); err != nil {
		return err
	}
	m, err := mountNew(dir, Rules{POSIX: seed%4 < 2})
	if err != nil {
		return err
	}
	want, got := newProgram(plain), newProgram(m.point)
	defer want.close()
	synced, syncs := snapshot(plain), uint64(0)
	for i, s := range steps {
		if i == len(steps)*3/4 {
			err = unix.Setxattr(m.point, SyncAttribute, nil, 0)
			synced, syncs = snapshot(plain), m.Report().Counts.Syncs
		}
		if want, got := fmt.Sprint(s.run(want)), fmt.Sprint(s.run(got)); want != got {
			err = fmt.Errorf("%s returned\n%s\nbut in a plain directory\n%s", s.name, got, want)
		}
		if err != nil {
			break
		}
	}
	var chance *rand.Rand
	if seed%2 == 1 {
		chance = rand.New(rand.NewPCG(seed, 0))
	}
	if err := errors.Join(err, m.powerLoss(chance, got.close)); err != nil {
		return err
	}
	if left := snapshot(m.backing); chance == nil && m.Report().Counts.Syncs == syncs && left != synced {
		return fmt.Errorf("the power loss left\n%s\nbut syncfs covered\n%s", left, synced)
	}
	return nil
}

func TestCallsMatchAPlainDirectory(t *testing.T) {
	if !withPrivateMounts(t) {
		return
	}
	dir := memoryDir(t)
	unix.Umask(0o002) // for this thread only, and not for the server
	sequences, first, err := durability.Settings(100, 0)
	require.NoError(t, err)
	for seed := first; seed < first+uint64(sequences); seed++ {
		random := rand.New(rand.NewPCG(seed, 0))
		steps := make([]step, 120)
		for i := range steps {
			steps[i] = randomStep(random)
		}
		if compare(dir, steps, seed) == nil {
			continue
		}
		steps = durability.Shrink(steps, func(steps []step) bool { return compare(dir, steps, seed) != nil })
		for _, s := range steps {
			t.Log(s.name)
		}
		t.Fatalf("seed %d: %v", seed, compare(dir, steps, seed))
	}
}
