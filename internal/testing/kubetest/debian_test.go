package main

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/stretchr/testify/require"
)

var (
	// unneeded matches PostgreSQL's optional JIT compiler and Python's tests, which are large.
	unneeded = regexp.MustCompile(`llvmjit|/bitcode$|/man$|/python3[.0-9]*/(test|config-.*)$`)
	library  = regexp.MustCompile(`(/\S+) \(0x`)
)

// installed returns the files of this machine that match patterns, those below them, and the libraries that they need.
func (n namespace) installed(patterns ...string) (files []imageFile) {
	n.Helper()
	var binaries []string
	for _, pattern := range patterns {
		roots, _ := filepath.Glob(pattern) // a malformed pattern matches nothing
		require.NotEmpty(n, roots, "%s is not installed", pattern)
		for _, root := range roots {
			require.NoError(n, filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
				if err != nil {
					return err
				}
				if unneeded.MatchString(path) && entry.IsDir() {
					return filepath.SkipDir
				}
				if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() && !unneeded.MatchString(path) {
					files = append(files, imageFile{path: path, source: path})
					if strings.Contains(path, "/bin/") || strings.HasSuffix(path, ".so") {
						binaries = append(binaries, path)
					}
				}
				return nil
			}))
		}
	}
	needs, _ := exec.Command("ldd", binaries...).Output() // it fails if one of them is static
	for _, found := range library.FindAllStringSubmatch(string(needs), -1) {
		files = append(files, imageFile{path: found[1], source: found[1]})
	}
	return files
}
