package disk

import (
	"archive/tar"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// Pack adds all regular files under above/folder to an archive, named by their paths relative to above. It skips files
// that disappear in the meantime, as those of a running store can.
func Pack(archive *tar.Writer, above, dir string) error {
	return filepath.WalkDir(filepath.Join(above, dir), func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			err = pack(archive, above, path)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
}

// pack adds a file with its current length, because a running node may keep appending to it.
func pack(archive *tar.Writer, above, path string) error {
	name, err := filepath.Rel(above, path)
	if err != nil {
		return err
	}
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	if err := archive.WriteHeader(&tar.Header{Name: filepath.ToSlash(name), Mode: 0o644, Size: info.Size(),
		ModTime: info.ModTime()}); err != nil {
		return err
	}
	written, err := io.CopyN(archive, file, info.Size())
	if errors.Is(err, io.EOF) { // the file was truncated in the meantime
		_, err = io.CopyN(archive, zeros{}, info.Size()-written)
	}
	return err
}

// zeros is an endless reader of zero bytes.
type zeros struct{}

func (zeros) Read(b []byte) (int, error) {
	clear(b)
	return len(b), nil
}

// Unpack extracts the regular files of an archive into folder, and never writes outside it. name maps a name in the
// archive to a relative path, or to "" to skip the file.
func Unpack(archive io.Reader, dir string, name func(string) string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return Folder(dir).inRoot(func(root *os.Root) error {
		return EachFile(archive, func(file string, content io.Reader) error {
			if file = filepath.FromSlash(name(file)); file == "" {
				return nil
			}
			if err := root.MkdirAll(filepath.Dir(file), 0o755); err != nil {
				return err
			}
			to, err := root.Create(file)
			if err != nil {
				return err
			}
			return errors.Join(copySparse(to, content), to.Close())
		})
	})
}

// EachFile calls do for each regular file in a tar archive.
func EachFile(archive io.Reader, do func(name string, content io.Reader) error) error {
	for r := tar.NewReader(archive); ; {
		header, err := r.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err == nil && header.Typeflag == tar.TypeReg {
			err = do(header.Name, r)
		}
		if err != nil {
			return err
		}
	}
}

// Copy copies the regular files under the directory from into the directory to.
func Copy(to, from string) error {
	read, write := io.Pipe()
	go func() {
		archive := tar.NewWriter(write)
		_ = write.CloseWithError(errors.Join(Pack(archive, from, "."), archive.Close()))
	}()
	err := Unpack(read, to, func(name string) string { return name })
	return errors.Join(err, read.Close())
}
