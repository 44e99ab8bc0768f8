// Package pinned lets nodes keep running the program that a test began with, although its files are rebuilt.
//
// A program may locate other files by its own path, so a copy is used only once the original has changed.
package pinned

import (
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"coup/internal/atomicfile"
)

var scriptExtensions = strings.Fields(".cjs .class .exs .jar .js .lua .mjs .php .pl .py .rb .sh .ts")

// IsScript reports whether a file has the extension of code that may import its neighbors.
func IsScript(path string) bool { return slices.Contains(scriptExtensions, filepath.Ext(path)) }

// IsCode reports whether a file is a script or an executable, as opposed to a file that a node may write.
func IsCode(path string) bool {
	info, err := os.Stat(path)
	return IsScript(path) || err == nil && info.Mode()&0o111 != 0
}

// Files are the files of a program, each with a copy. They are safe for concurrent use.
type Files struct {
	dir string

	mu    sync.Mutex
	files []*file
	used  time.Time // see FirstUse
}

type file struct {
	path, copied string
	digest       string      // of the copy
	seen         fs.FileInfo // the original when it was last compared; nil before that
	changed      bool        // the original has differed from the copy
	replaces     bool        // Command substitutes the copy
}

// CopyOf returns the path at which [Keep] stores the copy of a file in dir. Neighbors stay neighbors.
func CopyOf(dir, path string) string {
	path, _ = filepath.Abs(path) // reading the file reports a missing working directory
	return filepath.Join(dir, strings.TrimPrefix(path, filepath.VolumeName(path)))
}

// Keep copies files into dir, which must be absolute. It keeps the copies that are already there.
func Keep(dir string, paths []string) (*Files, error) {
	f := &Files{dir: dir}
	for _, path := range slices.Compact(slices.Sorted(slices.Values(paths))) {
		path, err := filepath.Abs(path)
		if err != nil {
			return nil, err
		}
		copied := CopyOf(dir, path)
		if _, err := os.Stat(copied); err != nil {
			if err := copyFile(path, copied); err != nil {
				return nil, err
			}
		}
		f.files = append(f.files, &file{path: path, copied: copied, digest: digest(copied)})
	}
	return f, nil
}

func copyFile(from, to string) error {
	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer source.Close()
	info, err := source.Stat()
	if err = errors.Join(err, os.MkdirAll(filepath.Dir(to), 0o755)); err != nil {
		return err
	}
	return atomicfile.Write(to, info.Mode().Perm()|0o200, func(target *os.File) error {
		_, err := io.Copy(target, source)
		return errors.Join(err, target.Sync())
	})
}

// digest returns a hash of a file, or "" if it cannot be read.
func digest(path string) string {
	content, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer content.Close()
	hash := sha256.New()
	if _, err := io.Copy(hash, content); err != nil {
		return ""
	}
	return string(hash.Sum(nil))
}

func (f *file) hasChanged() bool {
	now, err := os.Stat(f.path)
	same := err == nil && f.seen != nil && os.SameFile(now, f.seen) && now.Size() == f.seen.Size() &&
		now.ModTime().Equal(f.seen.ModTime())
	if !f.changed && !same {
		f.seen, f.changed = now, digest(f.path) != f.digest
	}
	return f.changed
}

// Command returns a command line in which each changed file is replaced by its copy. So is a script of which a
// neighbor has changed. f may be nil.
func (f *Files) Command(program string, arguments []string) (string, []string) {
	if f == nil {
		return program, arguments
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	arguments = slices.Clone(arguments)
	for i, argument := range arguments {
		arguments[i] = f.substitute(argument)
	}
	return f.substitute(program), arguments
}

func (f *Files) substitute(word string) string {
	i := slices.IndexFunc(f.files, func(named *file) bool { return word == named.path || word == named.copied })
	if i < 0 {
		return word
	}
	named := f.files[i]
	for _, other := range f.files {
		if other == named || IsScript(named.path) && filepath.Ext(other.path) == filepath.Ext(named.path) &&
			filepath.Dir(other.path) == filepath.Dir(named.path) {
			other.replaces = true
			if other.hasChanged() {
				word = named.copied
			}
		}
	}
	if word == named.copied {
		f.linkSurroundings(named.path)
		if f.used.IsZero() {
			f.used = time.Now()
		}
	}
	return word
}

// linkSurroundings makes the paths that a program derives from its own, such as ../lib, valid for its copy.
func (f *Files) linkSurroundings(path string) {
	for dir := path; dir != filepath.Dir(dir); {
		dir = filepath.Dir(dir)
		entries, _ := os.ReadDir(dir) // the program reports a file that it lacks
		for _, entry := range entries {
			original := filepath.Join(dir, entry.Name())
			// A link to a directory that holds the copies would form a cycle.
			if !strings.HasPrefix(f.dir+string(filepath.Separator), original+string(filepath.Separator)) {
				_ = os.Symlink(original, CopyOf(f.dir, original)) // it fails where a copy exists
			}
		}
	}
}

// Unlink removes the links that [Files.Command] has created, so that an archive of the copies contains nothing else.
func (f *Files) Unlink() error {
	if f == nil || len(f.files) == 0 {
		return nil
	}
	return filepath.WalkDir(f.dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type()&fs.ModeSymlink != 0 {
			return os.Remove(path)
		}
		return err
	})
}

// Changed returns the files that have differed from their copies.
func (f *Files) Changed() (paths []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, one := range f.files {
		if one.hasChanged() {
			paths = append(paths, one.path)
		}
	}
	return paths
}

// Replaces reports whether [Files.Command] substitutes the copy of a file. It cannot if a start script runs that file.
func (f *Files) Replaces(path string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.ContainsFunc(f.files, func(one *file) bool { return one.path == path && one.replaces })
}

// FirstUse returns when [Files.Command] first substituted a copy, or the zero time. f may be nil.
func (f *Files) FirstUse() time.Time {
	if f == nil {
		return time.Time{}
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.used
}

type contextKey struct{}

// NewContext returns a context that makes the cluster that is started with it use f.
func NewContext(ctx context.Context, f *Files) context.Context {
	return context.WithValue(ctx, contextKey{}, f)
}

// FromContext returns the Files of a context, or nil.
func FromContext(ctx context.Context) *Files {
	f, _ := ctx.Value(contextKey{}).(*Files)
	return f
}
