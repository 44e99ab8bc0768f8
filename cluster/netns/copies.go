//go:build linux

package netns

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"coup/cluster"
	"coup/cluster/netns/pid1"
	"coup/cluster/tree"
)

// copiesDir returns the directory that holds the nodes' own versions of the project's files.
func (c *local) copiesDir() string { return filepath.Join(c.temp, tree.CopiesSuffix) }

// copiesOf returns the part of copiesDir for a node, given a path in the cluster's directory that identifies it.
func (c *local) copiesOf(node string) string {
	return filepath.Join(c.copiesDir(), strings.ReplaceAll(strings.TrimPrefix(node, c.temp+"/"), "/", "-"))
}

// makeCopiesDir creates copiesDir. One overlay cannot hold the changes to another, so in a container it is in memory.
func (c *local) makeCopiesDir() error {
	var info unix.Statfs_t
	if err := os.Mkdir(c.copiesDir(), 0o700); err != nil {
		return err
	}
	if unix.Statfs(c.temp, &info) == nil && info.Type == unix.OVERLAYFS_SUPER_MAGIC {
		_ = unix.Mount("coup", c.copiesDir(), "tmpfs", 0, "mode=700") // without it, the project is read-only
	}
	return nil
}

// unmountCopiesDir makes it possible to remove copiesDir.
func (c *local) unmountCopiesDir() {
	if c.temp != "" {
		_ = unix.Unmount(c.copiesDir(), unix.MNT_DETACH) // it is usually no mount point
	}
}

// protectProject returns the overlay for a node, which is identified as in copiesOf.
func (c *local) protectProject(p cluster.Process, node, kept string) pid1.Overlay {
	o := tree.ProtectProject(p, c.copiesOf(node), append(sharedCaches(), c.temp, kept)...)
	o.Sockets = slices.DeleteFunc(o.Sockets, private.owns)
	return o
}
