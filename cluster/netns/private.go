//go:build linux

package netns

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"coup/cluster"
)

const (
	tmp = "/tmp"
	// machineTmp is where the machine's /tmp is mounted inside a private one.
	machineTmp = tmp + "/.coup-machine"
	// privateVariable passes a privateTmp to the process in the namespaces.
	privateVariable = "COUP_NETNS_TMP"
)

// A privateTmp is a /tmp in which new names belong to one run. What the machine's /tmp already holds stays reachable
// through symbolic links, because the programs under test may be there.
type privateTmp struct {
	Dir string // holds its files
	// Kept lists the entries of the machine's /tmp that are mounted instead of linked, so that the paths in them resolve
	// to the same text as outside.
	Kept []string
}

// private is the /tmp of this process. It is nil if that is the machine's.
var private *privateTmp

// UsePrivateTmp makes the next Enter give its namespaces a /tmp and IPC objects of their own, if that is possible. It
// also replaces $TMPDIR there. paths are the files and directories that the run records. The caller must call remove
// after Enter has returned.
func UsePrivateTmp(paths ...string) (remove func()) {
	var p privateTmp
	program, _ := os.Executable()
	for _, path := range slices.Concat(paths, filepath.SplitList(os.Getenv("PATH")), []string{".", program}) {
		given, _ := filepath.Abs(path)
		resolved, err := filepath.EvalSymlinks(given)
		if resolved == tmp { // new files there must outlast the run
			return func() {}
		}
		for _, path := range []string{given, resolved} {
			if rest, below := strings.CutPrefix(path, tmp+"/"); below && err == nil {
				name, _, _ := strings.Cut(rest, "/")
				p.Kept = append(p.Kept, name)
			}
		}
	}
	self, err := cluster.Self()
	if err == nil {
		p.Dir, err = makeTempDir(self)
	}
	if text, invalid := json.Marshal(p); err == nil && invalid == nil {
		_ = os.Setenv(privateVariable, string(text)) // without it, the run merely shares /tmp
	}
	// The mounts in the directory exist only inside the namespaces, so this does not reach the machine's files.
	return func() { _ = os.RemoveAll(p.Dir) }
}

// mountPrivateTmp replaces /tmp if UsePrivateTmp has asked for that. If it fails, /tmp remains the machine's.
func mountPrivateTmp() error {
	var p privateTmp
	if text := os.Getenv(privateVariable); text == "" {
		return nil
	} else if err := errors.Join(json.Unmarshal([]byte(text), &p), os.Unsetenv(privateVariable)); err != nil {
		return err
	}
	work, err := os.Getwd()
	entries, unlisted := os.ReadDir(tmp)
	root := filepath.Join(p.Dir, "tmp")
	if err := errors.Join(err, unlisted, stopPropagation(), os.Mkdir(root, 0o700),
		os.Chmod(root, 0o777|os.ModeSticky)); err != nil {
		return err
	}
	if err := bindAt(tmp, filepath.Join(root, filepath.Base(machineTmp)), true); err != nil {
		return err
	}
	for _, entry := range entries {
		switch name := entry.Name(); {
		case name == filepath.Base(machineTmp):
		case slices.Contains(p.Kept, name) && (entry.IsDir() || entry.Type().IsRegular()):
			err = errors.Join(err, bindAt(filepath.Join(tmp, name), filepath.Join(root, name), entry.IsDir()))
		default:
			err = errors.Join(err, os.Symlink(filepath.Join(machineTmp, name), filepath.Join(root, name)))
		}
	}
	if err != nil {
		return err
	}
	if err := bind(root, tmp); err != nil {
		return err
	}
	private = &p
	return errors.Join(os.Unsetenv("TMPDIR"), os.Chdir(work))
}

func bind(from, to string) error { return unix.Mount(from, to, "", unix.MS_BIND|unix.MS_REC, "") }

// bindAt is like bind, but creates the mount point.
func bindAt(from, to string, isDir bool) (err error) {
	if isDir {
		err = os.Mkdir(to, 0o755)
	} else {
		err = os.WriteFile(to, nil, 0o644)
	}
	if err != nil {
		return err
	}
	return bind(from, to)
}

// owns reports whether a path without symbolic links exists only for this run.
func (p *privateTmp) owns(path string) bool {
	return within(path, tmp) && !within(path, machineTmp) &&
		!slices.ContainsFunc(p.Kept, func(name string) bool { return within(path, filepath.Join(tmp, name)) })
}

func within(path, dir string) bool { return path == dir || strings.HasPrefix(path, dir+"/") }

// canConfine reports whether Confine is possible. It needs Linux 5.12.
func canConfine() bool {
	return private != nil && unix.MountSetattr(unix.AT_FDCWD, "/", 0, &unix.MountAttr{}) == nil
}

// writableWork is a path of the working directory that only this process can use, and that stays writable. It is empty
// unless Confine was called.
var writableWork string

// sharedCaches are the directories in the user's cache that several processes can safely write to at once.
var sharedCaches = []string{"coup", "go-build"}

// Confine makes all files read-only for this process and the nodes that it will start, except for its private /tmp,
// sharedCaches and the given directories. The nodes then cannot damage the files of another cluster. Call it inside the
// run's namespaces.
func Confine(writable ...string) error {
	work, err := os.Getwd()
	if err != nil {
		return err
	} else if !canConfine() {
		return errors.New("netns: this machine cannot give a cluster a file system of its own")
	}
	if cache, err := os.UserCacheDir(); err == nil {
		for _, name := range sharedCaches {
			if _, err := os.Stat(filepath.Join(cache, name)); err == nil {
				writable = append(writable, filepath.Join(cache, name))
			}
		}
	}
	detached, err := unix.OpenTree(unix.AT_FDCWD, work, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC|unix.AT_RECURSIVE)
	if err != nil {
		return fmt.Errorf("netns: keep %s writable: %w", work, err)
	}
	writableWork = fmt.Sprint("/proc/self/fd/", detached)
	dirs := []string{tmp, "/proc"}
	for _, dir := range writable {
		if dir, err = filepath.Abs(dir); err == nil {
			err = bind(dir, dir) // only a whole mount can be writable
		}
		if err != nil {
			return fmt.Errorf("netns: keep %s writable: %w", dir, err)
		}
		dirs = append(dirs, dir)
	}
	if err := unix.MountSetattr(unix.AT_FDCWD, "/", unix.AT_RECURSIVE,
		&unix.MountAttr{Attr_set: unix.MOUNT_ATTR_RDONLY}); err != nil {
		return fmt.Errorf("netns: make the machine's files read-only: %w", err)
	}
	for _, dir := range dirs {
		// This fails for a directory that is read-only outside as well.
		_ = unix.MountSetattr(unix.AT_FDCWD, dir, 0, &unix.MountAttr{Attr_clr: unix.MOUNT_ATTR_RDONLY})
	}
	return os.Chdir(work) // onto its new mount, if it has one
}
