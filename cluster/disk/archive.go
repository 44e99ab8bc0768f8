package disk

import (
	"archive/tar"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// Pack adds the files, directories and symbolic links under above/dir to an archive, named by their paths relative to
// above. It skips files that disappear in the meantime, as those of a running store can.
func Pack(archive *tar.Writer, above, dir string) error {
	return filepath.WalkDir(filepath.Join(above, dir), func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			err = pack(archive, above, path)
		} else if err == nil && (d.IsDir() || d.Type() == fs.ModeSymlink) {
			err = packName(archive, above, path, d)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
}

// packName adds a directory or a symbolic link.
func packName(archive *tar.Writer, above, path string, d fs.DirEntry) error {
	name, err := filepath.Rel(above, path)
	if err != nil {
		return err
	}
	info, err := d.Info()
	if err != nil {
		return err
	}
	header := &tar.Header{Typeflag: tar.TypeDir, Name: filepath.ToSlash(name) + "/", Mode: int64(info.Mode().Perm())}
	if !d.IsDir() {
		header.Typeflag, header.Name = tar.TypeSymlink, filepath.ToSlash(name)
		if header.Linkname, err = movableLink(above, path); err != nil {
			return err
		}
	}
	return archive.WriteHeader(header)
}

// movableLink returns the target of a symbolic link in dir. It is relative if it is in dir too, so that it stays valid
// in a copy.
func movableLink(dir, link string) (string, error) {
	target, err := os.Readlink(link)
	if err != nil || !strings.HasPrefix(target, dir+string(filepath.Separator)) {
		return target, err
	}
	return filepath.Rel(filepath.Dir(link), target)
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
	if err := archive.WriteHeader(&tar.Header{Name: filepath.ToSlash(name), Mode: int64(info.Mode().Perm()),
		Size: info.Size(), ModTime: info.ModTime()}); err != nil {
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

// Unpack extracts an archive into dir, with the permissions and links that a program may need to start. It never writes
// outside dir, and omits links that do not lead to a file in it. name maps a name in the archive to a relative path, or
// to "" to skip the file.
func Unpack(archive io.Reader, dir string, name func(string) string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return Folder(dir).inRoot(func(root *os.Root) error {
		targets := map[string]string{}
		for r := tar.NewReader(archive); ; {
			header, err := r.Next()
			if errors.Is(err, io.EOF) {
				break
			} else if err != nil {
				return err
			}
			file := filepath.Clean(filepath.FromSlash(name(header.Name)))
			switch mode := header.FileInfo().Mode().Perm(); {
			case file == ".":
			case header.Typeflag == tar.TypeDir:
				err = root.MkdirAll(file, mode|0o700)
			case header.Typeflag == tar.TypeReg:
				err = unpackFile(root, file, mode|0o600, r)
			case header.Typeflag == tar.TypeLink: // not every file system has links
				_ = root.Link(filepath.FromSlash(name(header.Linkname)), file)
			case header.Typeflag == tar.TypeSymlink:
				targets[file] = header.Linkname
			}
			if err != nil {
				return err
			}
		}
		addLinks(root, targets)
		return nil
	})
}

func unpackFile(root *os.Root, file string, mode fs.FileMode, content io.Reader) error {
	if err := root.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	to, err := root.OpenFile(file, os.O_RDWR|os.O_CREATE|os.O_TRUNC, mode)
	if err != nil {
		return err
	}
	return errors.Join(copySparse(to, content), to.Close())
}

// addLinks creates the symbolic links that lead to a file in root, if the file system has links.
func addLinks(root *os.Root, targets map[string]string) {
	for link, target := range targets {
		_ = root.Symlink(target, link)
	}
	for link := range targets { // one link may lead through another
		if _, err := root.Stat(link); err != nil {
			_ = root.Remove(link)
		}
	}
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

// Copy copies the directory from into the directory to, as Pack and Unpack do.
func Copy(to, from string) error {
	read, write := io.Pipe()
	go func() {
		archive := tar.NewWriter(write)
		_ = write.CloseWithError(errors.Join(Pack(archive, from, "."), archive.Close()))
	}()
	err := Unpack(read, to, func(name string) string { return name })
	return errors.Join(err, read.Close())
}
