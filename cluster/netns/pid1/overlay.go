//go:build linux

package pid1

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"unsafe"
)

// An Overlay keeps a node from changing the user's files. The node finds them at their usual paths, and the kernel
// copies a file when the node first changes it, so the size of a directory does not matter. Where the kernel refuses
// that, the files are read-only. So is a mount inside a protected directory, unless it is listed too.
//
// All paths are absolute and free of symbolic links.
type Overlay struct {
	Protected []string // directories and files; one that is inside another is covered separately
	Writable  []string // directories inside them that belong to the run
	Sockets   []string // the Unix sockets of other servers, which refuse the node's connections
	Store     string   // holds the node's changes from one start to the next
	// Durable passes fsync on to the machine's disk. Each exit of the node then syncs the whole file system of Store.
	Durable bool
}

// overlayVariable is the environment variable that holds an encoded Overlay.
const overlayVariable = "COUP_PID1_OVERLAY"

// CopyOf returns where other processes find the node's version of a path, once the node has changed or created it. It
// returns "" for a path that the node changes in place.
func (o Overlay) CopyOf(path string) string {
	holds := func(dir string) bool { return path == dir || isBelow(path, dir) }
	depth := 0 // of the innermost protected path; it keeps the changes of one overlay out of those of another
	for _, dir := range o.Protected {
		if holds(dir) {
			depth = max(depth, strings.Count(dir, "/"))
		}
	}
	if depth == 0 || slices.ContainsFunc(o.Writable, holds) {
		return ""
	}
	return filepath.Join(o.Store, "upper", strconv.Itoa(depth), path)
}

// Changed returns the files that had content before the node changed them.
func (o Overlay) Changed() (paths []string) {
	for _, dir := range o.Protected {
		upper := o.CopyOf(dir)
		_ = filepath.WalkDir(upper, func(own string, entry os.DirEntry, err error) error { // the node may be running
			if err != nil {
				return nil
			}
			if info, err := entry.Info(); err != nil || info.Mode() == placeholderMode && info.Size() == 0 {
				return nil
			}
			path := dir + strings.TrimPrefix(own, upper)
			original, err := os.Lstat(path)
			if err == nil && entry.Type().IsRegular() && original.Mode().IsRegular() && original.Size() > 0 {
				paths = append(paths, path)
			}
			return nil
		})
	}
	return paths
}

func isBelow(path, dir string) bool { return strings.HasPrefix(path, dir+"/") }

// encode avoids JSON, because each import delays the init function of this package.
func (o Overlay) encode() string {
	text := fmt.Sprintf("%q %t %d %d %d", o.Store, o.Durable, len(o.Protected), len(o.Writable), len(o.Sockets))
	for _, path := range slices.Concat(o.Protected, o.Writable, o.Sockets) {
		text += " " + strconv.Quote(path)
	}
	return text
}

func decodeOverlay(text string) (o Overlay, err error) {
	in := strings.NewReader(text)
	var protected, writable, sockets int
	_, err = fmt.Fscanf(in, "%q %t %d %d %d", &o.Store, &o.Durable, &protected, &writable, &sockets)
	paths := make([]string, protected+writable+sockets)
	for i := 0; err == nil && i < len(paths); i++ {
		_, err = fmt.Fscanf(in, " %q", &paths[i])
	}
	o.Protected, o.Writable, o.Sockets = paths[:protected], paths[protected:][:writable], paths[protected+writable:]
	return o, err
}

// mountOverlay applies the Overlay in the environment, if there is one.
func mountOverlay() error {
	text := os.Getenv(overlayVariable)
	if os.Unsetenv(overlayVariable); text == "" {
		return nil
	}
	o, err := decodeOverlay(text)
	if err != nil {
		return err
	}
	// The mounts must not propagate to the machine.
	if err := syscall.Mount("", "/", "", syscall.MS_REC|syscall.MS_SLAVE, ""); err != nil {
		return fmt.Errorf("this machine does not let the user mount file systems in a user namespace; use root: %w", err)
	}
	here, _ := syscall.Getwd()
	sockets := identify(o.Sockets)
	m := mounter{Overlay: o, mounts: MountPoints()}
	for _, path := range slices.Backward(slices.Sorted(slices.Values(o.Protected))) { // inner paths first
		if isGone(path) {
			continue
		}
		if err := m.protect(path); err != nil && !isGone(path) { // a container engine removes its mounts at any time
			return fmt.Errorf("%s: %w", path, err)
		}
	}
	if err := coverSockets(sockets); err != nil {
		return err
	}
	if here == "" { // it has been removed
		return nil
	}
	return os.Chdir(here) // this process is still in the directory below the mount
}

// identify returns the files at the paths that this process can reach.
func identify(paths []string) map[string]os.FileInfo {
	files := map[string]os.FileInfo{}
	for _, path := range paths {
		if info, err := os.Lstat(path); err == nil {
			files[path] = info
		}
	}
	return files
}

// coverSockets mounts a device over each socket that is still at its path. An overlay shows another file, which accepts
// no connections, and which the node may replace with a socket of its own. A read-only mount is no protection.
func coverSockets(sockets map[string]os.FileInfo) error {
	for path, original := range sockets {
		if now, err := os.Lstat(path); err != nil || !os.SameFile(now, original) {
			continue
		}
		if err := bind(os.DevNull, path); err != nil && !isGone(path) {
			return fmt.Errorf("%s: %w", path, err)
		}
	}
	return nil
}

func isGone(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, os.ErrNotExist)
}

// A mounter applies an Overlay.
type mounter struct {
	Overlay
	mounts []string // the mount points before it began
	count  int      // of the paths that it has covered
}

// isSettled reports whether a path below dir needs no protection from it, because it is writable or has its own.
func (m *mounter) isSettled(path, dir string) bool {
	return m.CopyOf(path) == "" || slices.ContainsFunc(m.Protected, func(inner string) bool {
		return isBelow(inner, dir) && (path == inner || isBelow(path, inner))
	})
}

// hold returns names that lead to the paths even after a mount has hidden them. It omits those that the node could not
// use.
func hold(paths []string) (sources map[string]string, release func()) {
	const pathOnly = 0x200000 // O_PATH
	sources = map[string]string{}
	var fds []int
	for _, path := range paths {
		if fd, err := syscall.Open(path, pathOnly|syscall.O_CLOEXEC, 0); err == nil {
			fds = append(fds, fd)
			sources[path] = fmt.Sprint("/proc/self/fd/", fd)
		}
	}
	return sources, func() {
		for _, fd := range fds {
			_ = syscall.Close(fd)
		}
	}
}

// containerStores are the directories in which engines mount the files of containers. They are read-only for a node,
// because protectEntries would make a dozen mounts for each container, at each start.
var containerStores = []string{"/snap", "/var/lib/containerd", "/var/lib/containers", "/var/lib/docker",
	"/var/lib/kubelet"}

// protect covers one path, and then restores the mounts and the writable directories that this has hidden.
func (m *mounter) protect(path string) error {
	inside := func(inner string) bool { return isBelow(inner, path) }
	hidden := slices.Concat(m.mounts, m.Writable, m.Protected)
	hidden = slices.DeleteFunc(hidden, func(inner string) bool { return !inside(inner) })
	slices.Sort(hidden)
	hidden = slices.Compact(hidden)
	sources, release := hold(hidden)
	defer release()
	m.count++
	work := filepath.Join(m.Store, "work", strconv.Itoa(m.count))
	defer func() {
		// The kernel leaves a directory that its owner cannot empty, and in it a mark that would prevent the next mount.
		_ = os.Chmod(filepath.Join(work, "work"), 0o700)
		_ = os.RemoveAll(filepath.Join(work, "work", "incompat"))
	}()
	isUnlistedMount := slices.Contains(m.mounts, path) && !slices.Contains(m.Protected, path)
	readOnly := isUnlistedMount || slices.Contains(containerStores, path)
	if readOnly || m.copyOnWrite(path, work) != nil {
		if !readOnly && slices.ContainsFunc(m.mounts, inside) && m.protectEntries(path) == nil {
			return nil
		}
		if err := errors.Join(bind(path, path), makeReadOnly(path)); err != nil {
			return err
		}
	}
	var restored []string // with all that is inside
	for _, inner := range hidden {
		if slices.ContainsFunc(restored, func(dir string) bool { return isBelow(inner, dir) }) {
			continue
		}
		err := bind(sources[inner], inner)
		switch {
		case err == nil && m.isSettled(inner, path):
			restored = append(restored, inner)
		case err == nil:
			if err = makeReadOnly(inner); err != nil { // the node does not see what cannot be protected
				err = unmountIfMounted(inner)
			}
		case m.CopyOf(inner) != "" || sources[inner] == "": // it has just been removed, or the node has removed its version
			err = nil
		}
		if err != nil {
			return err
		}
	}
	return nil
}

const (
	// maxEntries limits the mounts that protectEntries makes for one directory.
	maxEntries = 500
	// placeholderMode is the mode of the empty files on which protectEntries mounts the user's files.
	placeholderMode = 0
)

// protectEntries covers a directory with a mount inside, for which the kernel refuses an overlay in a user namespace.
// The node gets a directory of its own in its place, into which each entry is mounted with its own protection.
func (m *mounter) protectEntries(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	if len(entries) > maxEntries {
		return syscall.E2BIG
	}
	own := m.CopyOf(dir)
	var covered []string
	for _, entry := range entries {
		path, place := filepath.Join(dir, entry.Name()), filepath.Join(own, entry.Name())
		switch {
		case entry.Type() == os.ModeSymlink:
			target, _ := os.Readlink(path)
			_ = os.Symlink(target, place) // an earlier start may have made it
			continue
		case entry.IsDir():
			err = os.Mkdir(place, 0o700)
		default:
			err = syscall.Mknod(place, syscall.S_IFREG|placeholderMode, 0)
		}
		if err != nil && !errors.Is(err, os.ErrExist) {
			return err
		}
		if m.isSettled(path, dir) || m.protect(path) == nil { // the node does not see what cannot be protected
			covered = append(covered, path)
		}
	}
	sources, release := hold(covered)
	defer release()
	if err := bind(own, dir); err != nil {
		return err
	}
	for path, source := range sources {
		if err := bind(source, path); err != nil {
			return err
		}
	}
	return nil
}

// copyOnWrite mounts an overlay file system over a directory.
func (o Overlay) copyOnWrite(dir, work string) error {
	upper := o.CopyOf(dir)
	var like syscall.Stat_t
	if err := syscall.Stat(dir, &like); err != nil {
		return err
	}
	if like.Mode&syscall.S_IFMT != syscall.S_IFDIR {
		return syscall.ENOTDIR
	}
	if err := errors.Join(os.MkdirAll(upper, 0o700), os.MkdirAll(work, 0o700)); err != nil {
		return err
	}
	_ = os.Chown(upper, int(like.Uid), int(like.Gid)) // only root may, and only its nodes can change their user
	if err := syscall.Chmod(upper, like.Mode&0o7777|0o700); err != nil {
		return err
	}
	// Renaming one of the user's directories needs redirect_dir, which keeps its records in attributes that cannot be
	// set in a user namespace. CopyOf needs whole copies, which metacopy would prevent.
	features := "userxattr"
	if syscall.Setxattr(work, "trusted.coup", []byte("y"), 0) == nil {
		features = "redirect_dir=on,metacopy=off,index=off"
	}
	escape := strings.NewReplacer(`\`, `\\`, ",", `\,`, ":", `\:`).Replace
	options := fmt.Sprintf("lowerdir=%s,upperdir=%s,workdir=%s,%s", escape(dir), escape(upper), escape(work), features)
	if !o.Durable {
		options += ",volatile"
	}
	return syscall.Mount("coup", dir, "overlay", 0, options)
}

// unmountIfMounted detaches a mount, unless the removal of its mount point has already done that.
func unmountIfMounted(path string) error {
	err := syscall.Unmount(path, syscall.MNT_DETACH)
	if err == syscall.EINVAL || err == syscall.ENOENT {
		return nil
	}
	return os.NewSyscallError("umount", err)
}

func bind(from, to string) error {
	return os.NewSyscallError("mount", syscall.Mount(from, to, "", syscall.MS_BIND|syscall.MS_REC, ""))
}

// makeReadOnly makes a mount read-only, and since Linux 5.12 the mounts inside it too.
func makeReadOnly(path string) error {
	const mountSetattr, recursive, readOnly = 442, 0x8000, 1
	name, err := syscall.BytePtrFromString(path)
	if err != nil {
		return err
	}
	attributes := [4]uint64{readOnly}
	if _, _, errno := syscall.Syscall6(mountSetattr, 0, uintptr(unsafe.Pointer(name)), recursive,
		uintptr(unsafe.Pointer(&attributes)), unsafe.Sizeof(attributes), 0); errno == 0 {
		return nil
	}
	var now syscall.Statfs_t
	if err := syscall.Statfs(path, &now); err != nil {
		return err
	}
	locked := uintptr(now.Flags) & (syscall.MS_NOSUID | syscall.MS_NODEV | syscall.MS_NOEXEC)
	return syscall.Mount("", path, "", syscall.MS_REMOUNT|syscall.MS_BIND|syscall.MS_RDONLY|locked, "")
}

// MountPoints returns the mount points of this process, parents first. It omits the file systems whose type begins
// with one of except.
func MountPoints(except ...string) (paths []string) {
	table, _ := os.ReadFile("/proc/self/mounts")
	unescape := strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`).Replace
	for line := range strings.Lines(string(table)) {
		fields := strings.Split(line, " ")
		if !slices.ContainsFunc(except, func(kind string) bool { return strings.HasPrefix(fields[2], kind) }) {
			paths = append(paths, unescape(fields[1]))
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}
