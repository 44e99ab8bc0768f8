package docker

import (
	"archive/tar"
	"context"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/container"
)

// A dataLayout puts the files that an image's program would write to its container's own file system into volumes,
// where they can lose power. No volume has a file of the image, so no disk fault damages the program, and an upgrade
// replaces it.
type dataLayout struct {
	// volumes holds the directories that become volumes, with their owners and modes, by absolute path.
	volumes map[string]*tar.Header
	// workDir, if set, is the volume that replaces the working directory. It has a link to each entry of the original.
	workDir string
	links   []*tar.Header
}

// workDirName names a replaced working directory. It lies beside the original, so that .. keeps its meaning.
const workDirName = "coup-work"

// notData matches the files that a program keeps open for another purpose than its data.
var notData = regexp.MustCompile(`^/(etc|run|var/run|var/lock|var/log|var/cache|coup)/|^/tmp/hsperfdata_`)

// A containerView shows what a running container has done to its own file system.
type containerView struct {
	root    string // the directory of this machine that shows it
	workDir string
	added   map[string]bool // the files and directories that the image does not have
	open    []string        // the regular files that its processes have open
}

// add extends the layout so that it covers the new files that a container keeps open.
func (l *dataLayout) add(v containerView) {
	inWorkDir := false
	for _, file := range v.open {
		if !v.added[file] || notData.MatchString(file) {
			continue
		}
		dir := path.Dir(file)
		for v.added[dir] && v.added[path.Dir(dir)] {
			dir = path.Dir(dir)
		}
		if dir != "/" && len(v.entriesOfImage(dir)) == 0 {
			l.addVolume(dir, v.root+dir)
		} else if dir == v.workDir {
			inWorkDir = true
		}
	}
	if !inWorkDir || l.workDir != "" {
		return
	}
	l.workDir = path.Join(path.Dir(v.workDir), workDirName)
	targets := append(v.entriesOfImage(v.workDir), slices.Sorted(maps.Keys(l.volumes))...)
	for _, target := range targets {
		if path.Dir(target) == v.workDir {
			l.links = append(l.links, &tar.Header{Typeflag: tar.TypeSymlink, Linkname: target,
				Name: path.Join(l.workDir, path.Base(target))[1:]})
		}
	}
	l.addVolume(l.workDir, v.root+v.workDir+"/")
}

// addVolume adds a volume with the owner and mode of the directory like.
func (l *dataLayout) addVolume(dir, like string) {
	header := &tar.Header{Typeflag: tar.TypeDir, Mode: 0o1777}
	if info, err := os.Stat(like); err == nil && info.Mode().Type() == fs.ModeDir {
		header, _ = tar.FileInfoHeader(info, "") // it cannot fail for a directory
	}
	header.Name = dir[1:]
	if l.volumes == nil {
		l.volumes = map[string]*tar.Header{}
	}
	l.volumes[dir] = header
}

// entriesOfImage returns the paths that the image itself has in a directory.
func (v containerView) entriesOfImage(dir string) (paths []string) {
	entries, _ := os.ReadDir(v.root + dir) // the container may have exited
	for _, entry := range entries {
		if file := path.Join(dir, entry.Name()); !v.added[file] {
			paths = append(paths, file)
		}
	}
	return paths
}

func (l dataLayout) String() string { return strings.Join(slices.Sorted(maps.Keys(l.volumes)), ", ") }

// configure adds the layout to the configuration of a container.
func (l dataLayout) configure(c *container.Config) {
	c.WorkingDir = l.workDir
	for dir := range l.volumes {
		c.Volumes[dir] = struct{}{}
	}
}

// prepare fills the new volumes of a node.
func (l dataLayout) prepare(ctx context.Context, n *node) error {
	if len(l.volumes) == 0 {
		return nil
	}
	if err := uploadEntries(ctx, n.engine, n.id, append(slices.Collect(maps.Values(l.volumes)), l.links...)); err != nil {
		return fmt.Errorf("prepare %s: %w", l, err)
	}
	return nil
}
