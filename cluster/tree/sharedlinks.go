//go:build linux

package tree

import (
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"coup/internal/process"
)

// sharedName is the directory, in this process's working directory, through which the links of concurrent runs lead.
//
// Runs in one directory publish the same names, and a link can have only one target. So they all use the same links,
// and each mounts a file system of its own on this directory, with a second link to its own node's file. Outside the
// runs' mount namespaces, the directory is empty. The last run to need a link or the directory removes it.
const sharedName = ".coup-links"

// sharedDir returns the path of sharedName.
func sharedDir(own string) string { return filepath.Join(own, sharedName) }

// sharedTarget returns the target of the link with a relative path.
func sharedTarget(own, name string) string { return sharedDir(own) + publishedMark + name }

// mountShared gives this process its own view of the shared directory, unless it has one. It reports whether it does.
func (p *Publisher) mountShared() bool {
	if p.mounted || !p.OwnMounts {
		return p.mounted
	}
	dir := sharedDir(p.own)
	p.hold(dir, unix.F_RDLCK)
	_ = os.Mkdir(filepath.Join(p.own, sharedName), 0o755)
	info, err := os.Lstat(dir)
	p.mounted = err == nil && info.IsDir() &&
		unix.Mount("coup", dir, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, "mode=755") == nil
	if !p.mounted {
		p.unmountShared()
	}
	return p.mounted
}

func (p *Publisher) unmountShared() {
	if p.mounted {
		_ = unix.Unmount(sharedDir(p.own), unix.MNT_DETACH)
	}
	p.mounted = false
	p.hold(sharedDir(p.own), unix.F_UNLCK)
	removeAbandoned(p.own, sharedName)
}

// publishShared makes a relative path lead to target for this run. It reports whether that worked.
func (p *Publisher) publishShared(name, target string) bool {
	link, shared := filepath.Join(p.own, name), sharedTarget(p.own, name)
	second := filepath.Join(sharedDir(p.own), name)
	p.hold(shared, unix.F_RDLCK)
	_ = os.Symlink(shared, filepath.Join(p.own, name)) // another run may have made it
	if now, _ := os.Readlink(link); now == shared && os.MkdirAll(filepath.Dir(second), 0o755) == nil &&
		os.Symlink(target, second) == nil {
		return true
	}
	p.hold(shared, unix.F_UNLCK)
	removeAbandoned(p.own, name)
	return false
}

func (p *Publisher) withdrawShared(name string) {
	_ = os.Remove(filepath.Join(sharedDir(p.own), name))
	p.hold(sharedTarget(p.own, name), unix.F_UNLCK)
	removeAbandoned(p.own, name)
}

// exclusively calls change while no other run changes the links in own. It waits for a second at most, because another
// program may have locked the directory.
func exclusively(own string, change func()) {
	if file, err := os.Open(own); err == nil {
		defer file.Close()
		_ = process.LockWithin(file, time.Second)
		// A child that is being started has a copy of the descriptor, so closing it may not release the lock.
		defer func() { _ = unix.Flock(int(file.Fd()), unix.LOCK_UN) }()
	}
	change()
}
