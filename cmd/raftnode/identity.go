package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/cockroachdb/pebble/v2/vfs"

	"coup/raftnode/raft"
	"coup/raftnode/wire"
)

// identityFile holds the name of the node to which a directory belongs.
const identityFile = "node-id"

// claim marks a directory as belonging to a node. It rejects another node's directory, because this node would not
// honor that node's votes and acknowledgments.
func claim(disk vfs.FS, dir string, id raft.NodeID) error {
	name := disk.PathJoin(dir, identityFile)
	f, err := disk.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return sign(disk, dir, name, id)
	}
	if err != nil {
		return fmt.Errorf("read the owner of %s: %w", dir, err)
	}
	defer f.Close()
	owner, err := io.ReadAll(io.LimitReader(f, wire.MaxNodeID+1))
	switch {
	case err != nil:
		return fmt.Errorf("read the owner of %s: %w", dir, err)
	case len(owner) == 0:
		return sign(disk, dir, name, id) // an empty file names no owner
	case string(owner) != string(id):
		return fmt.Errorf("%s is the data directory of %s, but --id is %s", dir, owner, id)
	}
	return nil
}

// sign writes the node ID atomically, because a partial ID would name a different node.
func sign(disk vfs.FS, dir, name string, id raft.NodeID) error {
	f, err := disk.Create(name+".new", vfs.WriteCategoryUnspecified)
	if err == nil {
		_, err = f.Write([]byte(id))
		err = errors.Join(err, f.Sync(), f.Close())
	}
	if err == nil {
		err = disk.Rename(name+".new", name)
	}
	if err == nil {
		err = syncDir(disk, dir)
	}
	if err != nil {
		return fmt.Errorf("claiming %s: %w", dir, err)
	}
	return nil
}
