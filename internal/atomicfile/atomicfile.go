// Package atomicfile replaces files so that a reader sees either the old content or all of the new.
package atomicfile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// Write replaces the file at path with the output of write. If that fails, the file is unchanged. write must call Sync
// if the content has to survive a power loss.
func Write(path string, mode fs.FileMode, write func(*os.File) error) error {
	file, err := os.CreateTemp(filepath.Dir(path), ".new-*")
	if err != nil {
		return err
	}
	defer os.Remove(file.Name())
	err = write(file)
	if err == nil {
		err = file.Chmod(mode)
	}
	if err = errors.Join(err, file.Close()); err != nil {
		return fmt.Errorf("writing %s: %w", path, err)
	}
	return os.Rename(file.Name(), path)
}

// Copy is like Write, but reads the new content from r.
func Copy(path string, mode fs.FileMode, r io.Reader) error {
	return Write(path, mode, func(file *os.File) error {
		_, err := io.Copy(file, r)
		return err
	})
}
