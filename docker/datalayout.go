package docker

import (
	"archive/tar"
	"context"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/container"

	"coup/cluster/stray"
)

// A dataLayout puts the files that an image's program would write to its container's own file system into volumes,
// where they can lose power. No volume has a program of the image, so no disk fault damages it, and an upgrade replaces
// it. A volume is as large as it can be without other files of the image, because a file cannot be renamed out of it.
// If the data lies among such files, the daemon copies them into each new volume.
type dataLayout struct {
	// volumes holds the directories that become volumes, with their owners and modes, by absolute path.
	volumes map[string]*tar.Header
	// workDir, if set, is the volume that replaces the working directory.
	workDir string
	// entries fill workDir: the bare directories of the original, and a link to each of its other entries.
	entries []*tar.Header
	// redirects replace those bare directories with links into workDir, so that absolute paths lead there too.
	redirects []*tar.Header
}

// workDirName names a replaced working directory. It lies beside the original, so that .. keeps its meaning.
const workDirName = "coup-work"

var (
	// systemDir matches the directories that belong to no application.
	systemDir = regexp.MustCompile(`^/(|bin|boot|coup|dev|etc|home|lib\w*|media|mnt|opt|proc|root|run|sbin|srv|sys|tmp|` +
		`usr(/local)?(/(lib|share|src|var))?|var(/(db|lib|local|opt|spool|tmp))?)$`)
	// installed matches the directories in which packages keep their programs and settings.
	installed = regexp.MustCompile(`^(/usr(/local)?)?/(s?bin|etc|lib\w*)/`)
	// code matches the programs and libraries that need not be executable.
	code = regexp.MustCompile(`\.(so(\.\d+)*|dll|[jw]ar|class|pyc?|[cm]?js|ts|node|wasm|rb|php|p[lm]|lua|sh|beam|exs?)$`)
	// placeholder matches the files that only keep a directory in version control.
	placeholder = regexp.MustCompile(`/\.(keep|gitkeep|gitignore)$`)
	// temporary matches the paths of temporary files.
	temporary = regexp.MustCompile(`^(/var)?/tmp/`)
)

// A containerView shows what a running container has done to its own file system.
type containerView struct {
	root    string // the directory of this machine that shows it
	workDir string
	added   map[string]bool // the paths that differ from the image; true if the image does not have them
	open    []string        // the regular files that its processes have open
}

// mayHoldData reports whether the container has created a path or works on it, and may need it for its data.
func (v containerView) mayHoldData(file string) bool {
	return (v.added[file] || v.isSeed(file)) && !stray.Incidental(file) && !stray.Incidental(file+"/") &&
		!systemDir.MatchString(file) && !strings.HasPrefix(file, "/coup/")
}

// isSeed reports whether a file of the image is one that the container has changed and keeps open.
func (v containerView) isSeed(file string) bool {
	added, differs := v.added[file]
	return differs && !added && slices.Contains(v.open, file)
}

// dirsInUse returns the directories of the data files that the container keeps open.
func (v containerView) dirsInUse() (dirs []string) {
	for _, file := range v.open {
		if v.mayHoldData(file) {
			dirs = append(dirs, path.Dir(file))
		}
	}
	return dirs
}

// likelyDirs returns the directories in which a container that keeps no file open may write. Those are the ones that
// it has created or filled, or else the bare ones that the image has prepared in the working directory.
func (v containerView) likelyDirs() (dirs []string) {
	for _, file := range slices.Sorted(maps.Keys(v.added)) {
		switch {
		case !v.mayHoldData(file) || temporary.MatchString(file):
		case v.isDir(file):
			if entries, _ := os.ReadDir(v.root + file); len(entries) == 0 { // otherwise its entries decide
				dirs = append(dirs, file)
			}
		default:
			dirs = append(dirs, path.Dir(file))
		}
	}
	if len(dirs) > 0 || v.root == "" {
		return dirs
	}
	if !systemDir.MatchString(v.workDir) && v.isBare(v.workDir) {
		return []string{v.workDir}
	}
	return v.bareDirs()
}

func (v containerView) isDir(file string) bool {
	info, err := os.Lstat(v.root + file)
	return err == nil && info.IsDir()
}

// isBare reports whether the image has nothing but directories and placeholders at a path.
func (v containerView) isBare(dir string) bool {
	return filepath.WalkDir(v.root+dir, func(local string, entry fs.DirEntry, err error) error {
		file := strings.TrimPrefix(local, v.root)
		if v.added[file] || err == nil && (entry.IsDir() || placeholder.MatchString(file)) {
			return nil
		}
		return fs.ErrExist
	}) == nil
}

// canCopy reports whether a volume may start with a copy of what the image has in a directory.
func (v containerView) canCopy(dir string) bool {
	if systemDir.MatchString(dir) || installed.MatchString(dir) {
		return false
	}
	return filepath.WalkDir(v.root+dir, func(local string, entry fs.DirEntry, err error) error {
		file := strings.TrimPrefix(local, v.root)
		if v.added[file] || v.isSeed(file) {
			return nil
		} else if err != nil {
			return err
		}
		info, err := entry.Info()
		if err == nil && info.Mode().IsRegular() && (info.Mode()&0o111 != 0 || code.MatchString(file)) {
			return fs.ErrExist
		}
		return err
	}) == nil
}

// bareDirs returns the application's bare directories in the working directory, including new ones.
func (v containerView) bareDirs() (dirs []string) {
	for _, dir := range v.entries(v.workDir) {
		if v.isDir(dir) && !systemDir.MatchString(dir) && !stray.Incidental(dir+"/") && v.isBare(dir) {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// entries returns the paths in a directory.
func (v containerView) entries(dir string) (paths []string) {
	entries, _ := os.ReadDir(v.root + dir) // the container may have exited
	for _, entry := range entries {
		paths = append(paths, path.Join(dir, entry.Name()))
	}
	return paths
}

// layoutOf returns a layout that covers the directories which dataDirs finds in each container.
func layoutOf(views []containerView, dataDirs func(containerView) []string) dataLayout {
	l := dataLayout{volumes: map[string]*tar.Header{}}
	for _, v := range views {
		for _, dir := range dataDirs(v) {
			l.add(v, dir)
		}
	}
	for _, redirect := range l.redirects {
		delete(l.volumes, "/"+redirect.Name)
	}
	for dir := range l.volumes {
		for above := path.Dir(dir); above != "/" && dir != l.workDir; above = path.Dir(above) {
			if l.volumes[above] != nil {
				delete(l.volumes, dir)
			}
		}
	}
	return l
}

// add extends the layout so that it covers a directory, if that is possible.
func (l *dataLayout) add(v containerView, dir string) {
	if dir == "/" || !v.isBare(dir) {
		// A replaced working directory only links to a seed, whose changes would stay outside the volume.
		hasSeed := slices.ContainsFunc(v.entries(dir), v.isSeed)
		if (dir != v.workDir || hasSeed) && v.canCopy(dir) {
			l.volumes[dir] = v.header(dir, dir)
		} else if dir == v.workDir {
			l.replaceWorkDir(v)
		}
		return
	}
	for !systemDir.MatchString(path.Dir(dir)) && v.isBare(path.Dir(dir)) {
		dir = path.Dir(dir)
	}
	// The program may rename its files to the directories beside this one. In the root, that takes a second one.
	siblings := v.bareDirs()
	if slices.Contains(siblings, dir) && (!systemDir.MatchString(v.workDir) || len(siblings) > 1) {
		l.replaceWorkDir(v)
	} else {
		l.volumes[dir] = v.header(dir, dir)
	}
}

// replaceWorkDir adds one volume for the working directory and its bare directories.
func (l *dataLayout) replaceWorkDir(v containerView) {
	first := l.workDir == ""
	l.workDir = path.Join(path.Dir(v.workDir), workDirName)
	l.volumes[l.workDir] = v.header(v.workDir, l.workDir)
	bare := v.bareDirs()
	for _, file := range v.entries(v.workDir) {
		inVolume := path.Join(l.workDir, path.Base(file))
		switch {
		case slices.ContainsFunc(l.entries, func(h *tar.Header) bool { return h.Name == inVolume[1:] }):
		case slices.Contains(bare, file):
			l.recreate(v, file, inVolume)
			l.redirects = append(l.redirects, symlink(file, inVolume))
		case first && !v.added[file]:
			l.entries = append(l.entries, symlink(inVolume, file))
		}
	}
}

// recreate adds a bare directory or a placeholder to the entries, with what the image has in it.
func (l *dataLayout) recreate(v containerView, from, to string) {
	if !v.isDir(from) {
		l.entries = append(l.entries, &tar.Header{Typeflag: tar.TypeReg, Name: to[1:], Mode: 0o644})
		return
	}
	l.entries = append(l.entries, v.header(from, to))
	for _, file := range v.entries(from) {
		if !v.added[file] {
			l.recreate(v, file, path.Join(to, path.Base(file)))
		}
	}
}

func symlink(name, target string) *tar.Header {
	return &tar.Header{Typeflag: tar.TypeSymlink, Name: name[1:], Linkname: target}
}

// header describes a new directory with the owner and mode of the directory like.
func (v containerView) header(like, dir string) *tar.Header {
	header := &tar.Header{Typeflag: tar.TypeDir, Mode: 0o1777}
	if info, err := os.Stat(v.root + like + "/"); err == nil {
		header, _ = tar.FileInfoHeader(info, "") // it cannot fail for a directory
	}
	header.Name = dir[1:]
	return header
}

func (l dataLayout) String() string { return strings.Join(slices.Sorted(maps.Keys(l.volumes)), ", ") }

// configure adds the layout to the configuration of a container.
func (l dataLayout) configure(c *container.Config) {
	c.WorkingDir = l.workDir
	for dir := range l.volumes {
		c.Volumes[dir] = struct{}{}
	}
}

// prepare applies the layout to a node's new container. It fills the volumes if they are new too.
func (l dataLayout) prepare(ctx context.Context, n *node, newVolumes bool) error {
	entries := l.redirects
	if newVolumes {
		entries = slices.Concat(slices.Collect(maps.Values(l.volumes)), l.entries, l.redirects)
	}
	if len(entries) == 0 {
		return nil
	}
	if err := uploadEntries(ctx, n.engine, n.id, entries); err != nil {
		return fmt.Errorf("prepare %s: %w", l, err)
	}
	return nil
}
