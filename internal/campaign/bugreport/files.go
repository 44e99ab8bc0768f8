package bugreport

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"coup/internal/secret"
)

// The limits of a fileSet.
const (
	maxFiles = 10_000
	maxBytes = 512 << 20
	maxText  = 1 << 20 // the largest file that is searched for secrets and for the names of other files
)

// A fileSet collects the files that a node needs to start. All its paths are absolute.
type fileSet struct {
	project    string   // the directory to which the node's relative paths refer
	excluded   []string // directories with coup's own output
	modulePath []string // directories in which modules are sought

	sources map[string]string // for each path, the file with its content; "" for a directory
	links   map[string]string // for each symbolic link, its final target
	size    int64
	unread  []string // files that may name others
	// These were not copied.
	secrets, missing, modules map[string]bool
}

func newFileSet(project string, excluded ...string) *fileSet {
	return &fileSet{project: project, excluded: excluded, modulePath: []string{project}, sources: map[string]string{},
		links: map[string]string{}, secrets: map[string]bool{}, missing: map[string]bool{}, modules: map[string]bool{}}
}

// within reports whether path is dir or is below it.
func within(dir, path string) bool {
	relative, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(relative)
}

// installed reports whether a path belongs to the operating system or to one of its packages.
func (s *fileSet) installed(path string) bool {
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		path = resolved
	}
	return slices.ContainsFunc([]string{"/bin", "/dev", "/lib", "/lib64", "/nix", "/proc", "/sbin", "/sys", "/usr"},
		func(dir string) bool {
			return within(dir, path) && !(within(dir, s.project) && within(s.project, path))
		})
}

func (s *fileSet) has(path string) bool {
	_, has := s.sources[path]
	return has || s.links[path] != ""
}

// add adds a file, or a directory with its content. It reports whether there is one at that path.
func (s *fileSet) add(path string) bool {
	info, err := os.Stat(path)
	if err != nil || !info.IsDir() && !info.Mode().IsRegular() {
		return false
	}
	switch target, _ := filepath.EvalSymlinks(path); {
	case s.has(path), slices.ContainsFunc(s.excluded, func(dir string) bool { return within(dir, path) }):
	case s.installed(path), len(s.sources) >= maxFiles, s.size+info.Size() > maxBytes:
		s.missing[path] = true
	case info.IsDir():
		s.addDirectory(path, target)
	case mayBeSecret(target, info):
		s.secrets[path] = true
	case isLink(path): // a script may look for its modules beside the target
		s.links[path] = target
		s.add(target)
	default:
		s.addFile(path, path, info.Size())
	}
	return true
}

func (s *fileSet) addFile(path, source string, size int64) {
	if s.sources[path], s.size = source, s.size+size; size <= maxText {
		s.unread = append(s.unread, path)
	}
}

// addDirectory adds a directory, whose path without links is resolved. Its links must not lead far.
func (s *fileSet) addDirectory(dir, resolved string) {
	entries, err := os.ReadDir(dir)
	if s.sources[dir] = ""; err != nil {
		s.missing[dir] = true
	}
	for _, entry := range entries {
		path := filepath.Join(dir, entry.Name())
		switch target, _ := filepath.EvalSymlinks(path); {
		case entry.Name() == "__pycache__", entry.Name() == ".git":
		case within(target, resolved), !within(resolved, target) && !within(s.project, target):
			s.missing[path] = true
		default:
			s.add(path)
		}
	}
}

func isLink(path string) bool {
	_, err := os.Readlink(path)
	return err == nil
}

// mayBeSecret reports whether a file looks like a key or a credential: it is hidden, other users cannot read it, or it
// holds a private key in the PEM format, which includes those of OpenSSH and PGP.
func mayBeSecret(file string, info fs.FileInfo) bool {
	if info.Mode().Perm()&0o004 == 0 || strings.HasPrefix(filepath.Base(file), ".") {
		return true
	}
	content, err := os.Open(file)
	if err != nil {
		return true
	}
	defer content.Close()
	text, err := io.ReadAll(io.LimitReader(content, maxText))
	return err != nil || privateKey.Match(text) || secret.Occurs(string(text))
}

var privateKey = regexp.MustCompile(`-----BEGIN [A-Z0-9 ]*PRIVATE KEY`)

// root returns the innermost directory that holds the project and all files. The copies keep their paths below it.
func (s *fileSet) root() string {
	root := s.project
	for _, path := range slices.AppendSeq(slices.Collect(maps.Keys(s.sources)), maps.Keys(s.links)) {
		for !within(root, path) && root != filepath.Dir(root) {
			root = filepath.Dir(root)
		}
	}
	return root
}

// copyTo copies the files into dir, which stands for the root.
func (s *fileSet) copyTo(dir string) (err error) {
	root := s.root()
	place := func(path string) string { return filepath.Join(dir, strings.TrimPrefix(path, root)) }
	err = os.MkdirAll(place(s.project), 0o755)
	for path, source := range s.sources {
		info, unreadable := os.Stat(cmp.Or(source, path))
		if unreadable != nil {
			return unreadable
		}
		if mode := info.Mode().Perm(); source == "" {
			err = errors.Join(err, os.MkdirAll(place(path), 0o755), os.Chmod(place(path), mode|0o700))
		} else {
			err = errors.Join(err, copyFile(os.DirFS(filepath.Dir(source)), filepath.Base(source), place(path)),
				os.Chmod(place(path), mode))
		}
	}
	for link, target := range s.links {
		relative, unrelated := filepath.Rel(filepath.Dir(link), target)
		err = errors.Join(err, unrelated, os.MkdirAll(filepath.Dir(place(link)), 0o755), os.Symlink(relative, place(link)))
	}
	return err
}
