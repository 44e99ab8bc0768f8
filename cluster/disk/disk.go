// Package disk holds the file operations that the environments share. It reads and modifies the data directory of a
// dead node for cluster.DiskAccess, tracks the active faults of a node's disk, and reads and trims node logs.
package disk

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
)

// A Folder is the path of a node's data directory.
type Folder string

// Files returns the contents of all regular files in the directory, keyed by slash-separated relative path.
func (f Folder) Files(ctx context.Context) (map[string][]byte, error) {
	files := map[string][]byte{}
	sizes, err := f.Sizes(ctx)
	for name := range sizes {
		if err == nil {
			files[name], err = f.File(ctx, name)
		}
	}
	return files, err
}

// Sizes returns the sizes in bytes of all regular files in the directory, keyed as in Files.
func (f Folder) Sizes(context.Context) (map[string]int64, error) {
	sizes := map[string]int64{}
	return sizes, fs.WalkDir(os.DirFS(string(f)), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		info, err := d.Info()
		if err == nil {
			sizes[name] = info.Size()
		}
		return err
	})
}

// File returns the contents of one file.
func (f Folder) File(_ context.Context, name string) ([]byte, error) {
	return readSparse(filepath.Join(string(f), filepath.FromSlash(name)))
}

// Overwrite replaces the content of an existing file.
func (f Folder) Overwrite(_ context.Context, file string, content []byte) error {
	return f.inRoot(func(data *os.Root) error {
		opened, err := data.OpenFile(filepath.FromSlash(file), os.O_RDWR, 0)
		if err != nil {
			return err
		}
		return errors.Join(update(opened, content), opened.Close())
	})
}

// Wipe empties the directory.
func (f Folder) Wipe(context.Context) error {
	return errors.Join(os.RemoveAll(string(f)), os.MkdirAll(string(f), 0o755))
}

// SetBack replaces the contents of the directory with an earlier result of Files.
func (f Folder) SetBack(ctx context.Context, files map[string][]byte) error {
	if err := f.Wipe(ctx); err != nil {
		return err
	}
	return f.inRoot(func(data *os.Root) error {
		for name, content := range files {
			name = filepath.FromSlash(name)
			if err := errors.Join(data.MkdirAll(filepath.Dir(name), 0o755), data.WriteFile(name, content, 0o644)); err != nil {
				return err
			}
		}
		return nil
	})
}

// Copy saves a copy of the directory next to it, preserving owners and modes.
func (f Folder) Copy(ctx context.Context) error {
	if err := os.RemoveAll(f.copy()); err != nil {
		return err
	}
	if out, err := exec.CommandContext(ctx, "cp", "-a", string(f), f.copy()).CombinedOutput(); err != nil {
		return fmt.Errorf("copy %s: %w: %s", f, err, out)
	}
	return nil
}

// PutBack replaces the directory with the copy that Copy made.
func (f Folder) PutBack(context.Context) error {
	if _, err := os.Stat(f.copy()); err != nil {
		return err
	}
	return errors.Join(os.RemoveAll(string(f)), os.Rename(f.copy(), string(f)))
}

func (f Folder) copy() string { return string(f) + ".copy" }

func (f Folder) inRoot(do func(*os.Root) error) error {
	root, err := os.OpenRoot(string(f))
	if err != nil {
		return err
	}
	return errors.Join(do(root), root.Close())
}

// Digest returns the SHA-256 of a file in hexadecimal.
func Digest(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer file.Close()
	sum := sha256.New()
	if _, err := io.Copy(sum, file); err != nil {
		return "", fmt.Errorf("read %s: %w", path, err)
	}
	return hex.EncodeToString(sum.Sum(nil)), nil
}
