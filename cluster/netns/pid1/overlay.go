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
// that, as for a directory with another file system mounted inside, the files are read-only.
//
// All paths are absolute and free of symbolic links.
type Overlay struct {
	Protected []string // directories and files, none inside another
	Writable  []string // directories inside them that belong to the run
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
	if !slices.ContainsFunc(o.Protected, holds) || slices.ContainsFunc(o.Writable, holds) {
		return ""
	}
	return filepath.Join(o.Store, "upper", path)
}

// Changed returns the files that had content before the node changed them.
func (o Overlay) Changed() (paths []string) {
	for _, dir := range o.Protected {
		upper := o.CopyOf(dir)
		_ = filepath.WalkDir(upper, func(own string, entry os.DirEntry, err error) error { // the node may be running
			if err != nil {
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
	text := fmt.Sprintf("%q %t %d %d", o.Store, o.Durable, len(o.Protected), len(o.Writable))
	for _, path := range slices.Concat(o.Protected, o.Writable) {
		text += " " + strconv.Quote(path)
	}
	return text
}

func decodeOverlay(text string) (o Overlay, err error) {
	in := strings.NewReader(text)
	var protected, writable int
	_, err = fmt.Fscanf(in, "%q %t %d %d", &o.Store, &o.Durable, &protected, &writable)
	paths := make([]string, protected+writable)
	for i := 0; err == nil && i < len(paths); i++ {
		_, err = fmt.Fscanf(in, " %q", &paths[i])
	}
	o.Protected, o.Writable = paths[:protected], paths[protected:]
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
	mounts := mountPoints()
	for i, path := range o.Protected {
		if err := o.protect(path, filepath.Join(o.Store, "work", strconv.Itoa(i)), mounts); err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
	}
	if here == "" { // it has been removed
		return nil
	}
	return os.Chdir(here) // this process is still in the directory below the mount
}

// protect covers one path, and then restores the mounts and the writable directories that this has hidden.
func (o Overlay) protect(path, work string, mounts []string) error {
	const pathOnly = 0x200000 // O_PATH
	hidden := slices.DeleteFunc(slices.Concat(mounts, o.Writable), func(p string) bool { return !isBelow(p, path) })
	sources := map[string]string{}
	for _, inner := range hidden {
		if fd, err := syscall.Open(inner, pathOnly|syscall.O_CLOEXEC, 0); err == nil { // or the node could not use it
			defer syscall.Close(fd)
			sources[inner] = fmt.Sprint("/proc/self/fd/", fd)
		}
	}
	if o.copyOnWrite(path, work) != nil {
		if err := errors.Join(bind(path, path), makeReadOnly(path)); err != nil {
			return err
		}
	}
	for _, inner := range hidden {
		err := bind(sources[inner], inner)
		switch isWritable := o.CopyOf(inner) == ""; {
		case err == nil && !isWritable:
			err = makeReadOnly(inner)
		case !isWritable || sources[inner] == "": // it has just been removed, or the node has removed its version
			err = nil
		}
		if err != nil {
			return err
		}
	}
	// The kernel leaves a directory that its owner cannot empty, and in it a mark that would prevent the next mount.
	_ = os.Chmod(filepath.Join(work, "work"), 0o700)
	_ = os.RemoveAll(filepath.Join(work, "work", "incompat"))
	return nil
}

// copyOnWrite mounts an overlay file system over a directory.
func (o Overlay) copyOnWrite(dir, work string) error {
	upper := o.CopyOf(dir)
	var like syscall.Stat_t
	if err := errors.Join(syscall.Stat(dir, &like), os.MkdirAll(upper, 0o700), os.MkdirAll(work, 0o700)); err != nil {
		return err
	}
	_ = os.Chown(upper, int(like.Uid), int(like.Gid)) // only root may, and only its nodes can change their user
	if err := syscall.Chmod(upper, like.Mode&0o7777|0o700); err != nil {
		return err
	}
	escape := strings.NewReplacer(`\`, `\\`, ",", `\,`, ":", `\:`).Replace
	options := fmt.Sprintf("lowerdir=%s,upperdir=%s,workdir=%s,userxattr", escape(dir), escape(upper), escape(work))
	if !o.Durable {
		options += ",volatile"
	}
	return syscall.Mount("coup", dir, "overlay", 0, options)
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

// mountPoints returns the mount points of this process, parents first.
func mountPoints() (paths []string) {
	table, _ := os.ReadFile("/proc/self/mounts")
	unescape := strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`).Replace
	for line := range strings.Lines(string(table)) {
		paths = append(paths, unescape(strings.Split(line, " ")[1]))
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}
