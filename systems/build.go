package systems

import (
	"cmp"
	"context"
	"fmt"
	"hash/fnv"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"coup/internal/format"
	"coup/internal/process"
)

// A Source describes a Go program that is built in a separate module, so that coup does not depend on it.
type Source struct {
	Name    string            // name of the program
	Version string            // version that the user chose; part of the cache path
	Module  string            // content of go.mod; if empty, the module only requires Package
	Files   map[string]string // source files by name; nil if Package belongs to another module
	Package string            // the package to build
}

// version matches a Go module version.
var version = regexp.MustCompile(`^v[0-9]+\.[0-9]+\.[0-9]+(-[0-9A-Za-z.-]+)?$`)

// SplitVersion splits NAME@VERSION into its parts. If name has no version, the version is otherwise.
func SplitVersion(name, otherwise string) (base, chosen string, err error) {
	base, chosen, named := strings.Cut(name, "@")
	if !named {
		return base, otherwise, nil
	}
	if !version.MatchString(chosen) {
		return "", "", fmt.Errorf("%q is not a valid version: use a form such as %s@%s", chosen, base, otherwise)
	}
	return base, chosen, nil
}

// ResolveProgram returns the absolute path of a program that the user named or that an earlier run tested. It searches
// PATH as [exec.LookPath] does.
func ResolveProgram(program string) (string, error) {
	path, err := exec.LookPath(program)
	if err != nil {
		return "", err
	}
	return filepath.Abs(path)
}

// Build returns the path of the program. If given is not empty, that program is used. Otherwise Build compiles the
// program, unless it is already cached. Compiling needs the go command and, the first time, a module proxy.
func (s Source) Build(ctx context.Context, given string) (string, error) {
	if given != "" {
		return ResolveProgram(given)
	}
	return Cached(filepath.Join(s.Name+"@"+s.Version+s.filesHash(), s.Name), func(dir string) (string, error) {
		return "program", s.buildIn(ctx, dir)
	})
}

// Cached returns the path of a file or directory in the user's cache, creating it if it does not exist. To create it,
// Cached calls make with an empty directory. make must build the entry there and return its name within that directory.
func Cached(name string, make func(dir string) (made string, err error)) (path string, err error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	path = filepath.Join(cache, "coup", name)
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	kept := filepath.Dir(path)
	if err := os.MkdirAll(kept, 0o755); err != nil {
		return "", err
	}
	dir, err := os.MkdirTemp(kept, "new-")
	if err != nil {
		return "", err
	}
	defer os.RemoveAll(dir)
	made, err := make(dir)
	if err != nil {
		return "", err
	}
	// Rename atomically, because a concurrent run may have created the entry and be using it.
	if err := os.Rename(filepath.Join(dir, made), path); err != nil {
		if _, missing := os.Stat(path); missing != nil {
			return "", err
		}
	}
	return path, nil
}

// buildIn builds the program in an empty directory, under the name "program".
func (s Source) buildIn(ctx context.Context, dir string) error {
	files := map[string]string{"go.mod": cmp.Or(s.Module,
		fmt.Sprintf("module built\n\ngo 1.24\n\nrequire %s %s\n", s.Package, s.Version))}
	maps.Copy(files, s.Files)
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			return err
		}
	}
	// Debugger information takes a tenth of the compile time, and stack traces do not need it.
	build := exec.CommandContext(ctx, "go", "build", "-v", "-trimpath", "-gcflags=all=-dwarf=false", "-o", "program",
		s.Package)
	build.Dir = dir
	// GOFLAGS must not be empty, or the flags from "go env -w" would apply, and those may request dynamic linking.
	build.Env = append(os.Environ(), "CGO_ENABLED=0", "GOFLAGS=-mod=mod", "GOWORK=off", "GOOS=linux")
	progress := &compiling{of: s.Name + "@" + s.Version, report: progressOf(ctx)}
	build.Stdout, build.Stderr = progress, progress
	// The go command may be silent for a long time.
	ReportProgress(ctx, fmt.Sprintf("building %s (first use only)", progress.of))
	if err := process.RunBuild(build); err != nil {
		return fmt.Errorf("build %s@%s: %w: %s", s.Name, s.Version, err, format.LastLine(progress.text.String()))
	}
	return nil
}

// filesHash returns a hash of Files for the cache path, so that different sources get different entries. It returns ""
// if there are no Files.
func (s Source) filesHash() string {
	if len(s.Files) == 0 {
		return ""
	}
	var of []string
	for _, name := range slices.Sorted(maps.Keys(s.Files)) {
		of = append(of, name, s.Files[name])
	}
	return CacheName("", of...)
}

// CacheName returns a cache name for [Cached] that consists of made and a hash of texts. If any of the texts changes,
// so does the name, and the entry is rebuilt.
func CacheName(made string, texts ...string) string {
	hash := fnv.New64a()
	for _, text := range texts {
		fmt.Fprintf(hash, "%d %s\n", len(text), text)
	}
	return fmt.Sprintf("%s-%x", made, hash.Sum64())
}
