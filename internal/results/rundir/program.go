package rundir

import (
	"compress/gzip"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// A Program identifies the binary that a run's nodes ran, so that a replay can use the same one.
type Program struct {
	Path   string `json:"path"`
	SHA256 string `json:"sha256"`
}

// fileProgram is the compressed copy of the binary in the directory of a run that did not pass.
const fileProgram = "program.gz"

// ProgramAt identifies the binary at path. It returns nil if the file cannot be read.
func ProgramAt(path string) *Program {
	file, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer file.Close()
	hash := sha256.New()
	if _, err := io.Copy(hash, file); err != nil {
		return nil
	}
	return &Program{Path: path, SHA256: hex.EncodeToString(hash.Sum(nil))}
}

// KeepProgram stores a compressed copy of the program in the run's directory.
func (r *Run) KeepProgram(p *Program) error { return p.Keep(r.dir) }

// Keep puts a compressed copy of the program into a run directory.
func (p *Program) Keep(dir string) error {
	from, err := os.Open(p.Path)
	if err != nil {
		return err
	}
	defer from.Close()
	return WriteWhole(filepath.Join(dir, fileProgram), func(w io.Writer) error {
		packed, err := gzip.NewWriterLevel(w, gzip.BestSpeed)
		if err != nil {
			return err
		}
		_, err = io.Copy(packed, from)
		return errors.Join(err, packed.Close())
	})
}

// Again returns the path of the binary that the run in dir tested. If the original has changed or is gone, it unpacks
// the run's copy into the directory that temporary creates. The error explains why neither is available.
func (p *Program) Again(dir string, temporary func() (string, error)) (path string, err error) {
	now := ProgramAt(p.Path)
	if now != nil && now.SHA256 == p.SHA256 {
		return p.Path, nil
	}
	became := "has changed since"
	if now == nil {
		became = "is gone"
	}
	packed, err := os.Open(filepath.Join(dir, fileProgram))
	if err != nil {
		return "", fmt.Errorf("it tested %s, which %s, and the run directory has no copy", p.Path, became)
	}
	defer packed.Close()
	directory, err := temporary()
	if err != nil {
		return "", err
	}
	path = filepath.Join(directory, filepath.Base(p.Path))
	if err := unpack(packed, path, maxProgram); err != nil {
		return "", fmt.Errorf("%s: %w", packed.Name(), err)
	}
	if copied := ProgramAt(path); copied == nil || copied.SHA256 != p.SHA256 {
		return "", fmt.Errorf("it tested %s, which %s, and the copy in the run directory is a different program", p.Path, became)
	}
	return path, nil
}

// maxProgram is the largest program that Again unpacks, in bytes.
const maxProgram = 4 << 30

// unpack decompresses a program of at most limit bytes into a file. It leaves no partial file.
func unpack(packed io.Reader, path string, limit int64) error {
	text, err := gzip.NewReader(packed)
	if err != nil {
		return err
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o755)
	if err != nil {
		return err
	}
	size, err := io.Copy(file, io.LimitReader(text, limit+1))
	if size > limit {
		err = fmt.Errorf("the program exceeds the limit of %d GiB", limit>>30)
	}
	if err = errors.Join(err, file.Close()); err != nil {
		return errors.Join(err, os.Remove(path))
	}
	return nil
}
