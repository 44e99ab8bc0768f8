package disk

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// maxStartCopy is the size in bytes of the largest directory that SaveForStart copies. The copy delays a restart.
const maxStartCopy = 64 << 20

// SaveForStart sets aside a copy of the directory, in case the next start fails on it. It replaces the previous copy.
// If the directory is too large or cannot be copied, there is no copy.
func (f Folder) SaveForStart(ctx context.Context) {
	sizes, err := f.Sizes(ctx)
	if errors.Join(err, os.RemoveAll(f.startCopy())) != nil || Total(sizes) > maxStartCopy {
		return
	}
	if cloneTree(f.startCopy(), string(f)) != nil {
		_ = os.RemoveAll(f.startCopy()) // a partial copy would be false evidence
	}
}

// KeepStartCopy copies what SaveForStart set aside to the directory to. It returns fs.ErrNotExist if there is no copy.
func (f Folder) KeepStartCopy(to string) error {
	if _, err := os.Stat(f.startCopy()); err != nil {
		return err
	}
	return cloneTree(to, f.startCopy())
}

func (f Folder) startCopy() string { return string(f) + ".start" }

// Total returns the sum of the sizes of files.
func Total(sizes map[string]int64) (total int64) {
	for _, size := range sizes {
		total += size
	}
	return total
}

// cloneTree copies a directory. Unlike Copy, it keeps all symbolic links, and fails if a file disappears.
func cloneTree(to, from string) error {
	return fs.WalkDir(os.DirFS(from), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		source, target := filepath.Join(from, name), filepath.Join(to, name)
		info, err := d.Info()
		switch {
		case err != nil:
			return err
		case d.IsDir():
			return os.MkdirAll(target, info.Mode().Perm()|0o700)
		case d.Type() == fs.ModeSymlink:
			link, err := movableLink(from, source)
			if err != nil {
				return err
			}
			return os.Symlink(link, target)
		case d.Type().IsRegular():
			return cloneFile(target, source, info.Mode().Perm()|0o600)
		}
		return nil
	})
}

func cloneFile(to, from string, mode fs.FileMode) error {
	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer source.Close()
	target, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	_, err = io.Copy(target, source)
	return errors.Join(err, target.Close())
}
