package buildcontext

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// Stage returns the directory to give to the builder, and a function to call after the build. If the context contains
// results, that is a mirror without them, since a builder can be told to omit files only by editing the user's
// .dockerignore. The mirror lies among the results, where hard links work and a confined Docker can read it.
func (c *Context) Stage() (dir string, remove func(), err error) {
	if len(c.results) == 0 {
		return c.dir, func() {}, nil
	}
	if dir, err = os.MkdirTemp(c.results[0], ".context-"); err != nil {
		if dir, err = os.MkdirTemp("", "coup-context-"); err != nil {
			return "", nil, err
		}
	}
	remove = func() { _ = os.RemoveAll(dir) }
	for _, name := range c.files {
		err := mirror(filepath.Join(c.dir, name), filepath.Join(dir, name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			remove()
			return "", nil, fmt.Errorf("copy the build context without the results: %w; list %s in .dockerignore", err,
				c.results[0])
		}
	}
	return dir, remove, nil
}

// mirror makes one entry of a directory appear in another place.
func mirror(from, to string) error {
	info, err := os.Lstat(from)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		return err
	}
	switch {
	case info.IsDir():
		if err := os.Mkdir(to, 0o700); err != nil {
			return err
		}
		return os.Chmod(to, info.Mode()|0o700)
	case info.Mode()&fs.ModeSymlink != 0:
		target, err := os.Readlink(from)
		if err != nil {
			return err
		}
		return os.Symlink(target, to)
	case !info.Mode().IsRegular() || os.Link(from, to) == nil:
		return nil
	}
	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer source.Close()
	copied, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(copied, source)
	return errors.Join(err, copied.Chmod(info.Mode()), copied.Close())
}
