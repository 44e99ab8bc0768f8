//go:build linux

package netns

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"

	"coup/cluster"
)

const (
	// tempPrefix begins the name of the directory that holds a cluster's data directories. The name is short because
	// servers put Unix sockets there, whose paths are limited to 107 bytes.
	tempPrefix = "coup-"
	// ownerFile, in that directory, names the process that is responsible for it.
	ownerFile = "netns-owner"
)

// makeTempDir creates a directory for a cluster's data. Its suffix is decimal, because nodes log the path, and a
// suffix of only letters would become part of the names of crash points.
func makeTempDir(owner cluster.Owner) (dir string, err error) {
	parent := os.TempDir()
	if private != nil {
		parent = tmp // it is on the same file system, and every user can reach it
	}
	for range 100 {
		dir = filepath.Join(parent, fmt.Sprintf("%s%05d", tempPrefix, rand.IntN(100_000)))
		if err = os.Mkdir(dir, 0o700); err == nil {
			return dir, os.WriteFile(filepath.Join(dir, ownerFile), []byte(owner.String()), 0o600)
		}
		if !errors.Is(err, fs.ErrExist) {
			break
		}
	}
	return "", err
}

// ownerOf returns the owner of a directory that makeTempDir has created, and an error for any other.
func ownerOf(dir string) (cluster.Owner, error) {
	text, err := os.ReadFile(filepath.Join(dir, ownerFile))
	if err != nil {
		return cluster.Owner{}, err
	}
	return cluster.ParseOwner(string(text))
}
