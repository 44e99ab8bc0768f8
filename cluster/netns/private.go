//go:build linux

package netns

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"coup/cluster"
	"coup/cluster/tree"
)

const (
	tmp = "/tmp"
	// privateVariable passes a privateTmp to the process in the namespaces.
	privateVariable = "COUP_NETNS_TMP"
	// maxLinkedSize is the size up to which a file may be a lock or a PID file, which a server must be able to replace.
	maxLinkedSize = 512
	// maxMirrored bounds the entries of a private directory, because each start of a node copies their mounts.
	maxMirrored = 10_000
)

// A privateTmp is a /tmp, a $TMPDIR and a /dev/shm in which new names belong to one run. What they already hold keeps
// its path and its file type, because the programs under test and their input may be there.
type privateTmp struct {
	Dir   string   // holds its files
	Roots []string // the directories that it replaces, beginning with /tmp; empty if that is impossible

	mounted, linked []string // the entries that belong to the machine
}

var (
	private    *privateTmp // nil if this process has the machine's /tmp
	hasCompany bool        // other clusters may run beside that of this process
)

// UsePrivateTmp makes the next Enter give its namespaces a /tmp, a $TMPDIR and IPC objects of their own, if that is
// possible. paths are the files and directories that the run records. The caller must call remove after Enter has
// returned.
func UsePrivateTmp(paths ...string) (remove func()) {
	var p privateTmp
	self, err := cluster.Self()
	if err == nil {
		p.Dir, err = makeTempDir(self)
	}
	for _, root := range privateRoots(resolve(os.TempDir())) {
		// New files in a recorded directory must outlast the run.
		if err != nil || slices.ContainsFunc(append(paths, "."), func(path string) bool { return resolve(path) == root }) {
			break
		}
		p.Roots = append(p.Roots, root)
	}
	if text, err := json.Marshal(p); err == nil {
		_ = os.Setenv(privateVariable, string(text)) // without it, the run merely shares /tmp
	}
	// The mounts in the directory exist only inside the namespaces, so this does not reach the machine's files.
	return func() { _ = os.RemoveAll(p.Dir) }
}

// privateRoots returns the directories that a privateTmp replaces, given $TMPDIR.
func privateRoots(temp string) []string {
	roots := slices.Compact([]string{tmp, temp})
	if info, err := os.Lstat(sharedMemory); err == nil && info.IsDir() && !within(temp, sharedMemory) {
		roots = append(roots, sharedMemory)
	}
	return roots
}

// mountPrivateTmp replaces /tmp if UsePrivateTmp has asked for that. If it fails, /tmp remains the machine's.
func mountPrivateTmp() (err error) {
	var p privateTmp
	text := os.Getenv(privateVariable)
	if hasCompany = text != ""; !hasCompany {
		return nil
	}
	work, err := os.Getwd()
	err = errors.Join(err, json.Unmarshal([]byte(text), &p), os.Unsetenv(privateVariable), stopPropagation())
	if err != nil || len(p.Roots) == 0 {
		return err
	}
	if err := os.Chdir(p.Dir); err != nil { // the first mount may hide its path
		return err
	}
	defer func() { err = errors.Join(err, os.Chdir(work)) }()
	for i, root := range p.Roots {
		if err := p.mirror(root, strconv.Itoa(i)); err != nil {
			return err
		}
	}
	for i, root := range p.Roots {
		if err := unix.Mount(strconv.Itoa(i), root, "", unix.MS_MOVE, ""); err != nil {
			return err
		} else if err := unix.Mount("", root, "", unix.MS_PRIVATE, ""); err != nil {
			return err
		}
	}
	private = &p
	return nil
}

// mirror creates a directory with the entries of another.
func (p *privateTmp) mirror(root, into string) error {
	entries, err := os.ReadDir(root)
	if err := errors.Join(err, os.Mkdir(into, 0o700), os.Chmod(into, 0o777|os.ModeSticky)); err != nil {
		return err
	} else if len(entries) > maxMirrored {
		return fmt.Errorf("%s has more than %d entries", root, maxMirrored)
	}
	if root == sharedMemory { // a plain directory works too, but writes the memory to disk
		_ = unix.Mount("tmpfs", into, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV, "mode=1777")
	}
	for _, entry := range entries {
		from, to := filepath.Join(root, entry.Name()), filepath.Join(into, entry.Name())
		if err := p.mirrorEntry(from, to); errors.Is(err, fs.ErrNotExist) { // it has just been removed
			_ = os.Remove(to)
		} else if err != nil {
			return err
		}
	}
	return p.mountEntries(root, into)
}

// mountEntries turns a mirror into a mount that can be moved, and mounts its entries. No copy of those mounts may
// exist, not even a hidden one, or a node could neither remove nor rename the entries.
func (p *privateTmp) mountEntries(root, into string) error {
	if err := errors.Join(bind(into, into), unix.Mount("", into, "", unix.MS_UNBINDABLE, "")); err != nil {
		return err
	}
	for _, from := range p.mounted {
		if filepath.Dir(from) != root {
			continue
		}
		to := filepath.Join(into, filepath.Base(from))
		if err := bind(from, to); errors.Is(err, fs.ErrNotExist) {
			_ = os.Remove(to)
		} else if err != nil {
			return err
		}
	}
	return nil
}

func (p *privateTmp) mirrorEntry(from, to string) error {
	info, err := os.Lstat(from)
	switch {
	case err != nil:
		return nil // such as the FUSE mount of another user, which the nodes could not use either
	case info.Mode().Type() == fs.ModeSymlink:
		target, err := os.Readlink(from)
		if err != nil {
			return err
		}
		return os.Symlink(target, to)
	case slices.Contains(tree.ServerSockets(), from): // a node may need the name for its own socket
		return nil
	case info.IsDir():
		if _, err := ownerOf(from); err == nil { // the files of another cluster
			return nil
		}
		err = os.Mkdir(to, 0o755)
	case info.Size() <= maxLinkedSize && os.Link(from, to) == nil: // a mount point could not be renamed
		p.linked = append(p.linked, from)
		return nil
	default:
		err = os.WriteFile(to, nil, 0o644)
	}
	if err != nil {
		return err
	}
	p.mounted = append(p.mounted, from)
	return nil
}

func bind(from, to string) error { return unix.Mount(from, to, "", unix.MS_BIND|unix.MS_REC, "") }

// owns reports whether a path without symbolic links exists only for this run. p may be nil.
func (p *privateTmp) owns(path string) bool {
	return p != nil && slices.ContainsFunc(p.Roots, func(root string) bool {
		rest, below := strings.CutPrefix(path, root+"/")
		name, _, _ := strings.Cut(rest, "/")
		entry := filepath.Join(root, name)
		return below && !slices.Contains(p.mounted, entry) && !slices.Contains(p.linked, entry)
	})
}

func within(path, dir string) bool { return path == dir || strings.HasPrefix(path, dir+"/") }
