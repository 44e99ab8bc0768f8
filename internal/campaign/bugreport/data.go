package bugreport

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
)

// copyData copies a node's data directory from the run to the path to, with its permissions and links. It returns the
// targets of the links that lead out of it. If it was also the working directory, the links to the project that coup
// put there are omitted.
func copyData(run fs.FS, data, to string, working bool) (outside []string, err error) {
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		return nil, err
	}
	err = fs.WalkDir(run, data, func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := entry.Info()
		inData := strings.TrimPrefix(name, data)
		copied := filepath.Join(to, inData)
		switch {
		case err != nil:
			return err
		case entry.IsDir():
			return errors.Join(os.Mkdir(copied, 0o700), os.Chmod(copied, info.Mode().Perm()|0o700))
		case info.Mode().IsRegular():
			return errors.Join(copyFile(run, name, copied), os.Chmod(copied, info.Mode().Perm()))
		case entry.Type() != fs.ModeSymlink:
			return nil
		}
		target, err := fs.ReadLink(run, name)
		if err != nil || working && path.IsAbs(target) && strings.HasSuffix(target, inData) {
			return err
		}
		if path.IsAbs(target) || !filepath.IsLocal(path.Join(".", path.Dir(inData), target)) {
			outside = append(outside, target)
		}
		return os.Symlink(target, copied)
	})
	return outside, err
}
