package scenario

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// StandardInput is the file name that stands for standard input.
const StandardInput = "-"

// FindFiles expands names to a list of scenario files, in order. A name may be a file, a directory, which is searched
// recursively for *.txt files, or a pattern such as *.txt, which Windows shells do not expand.
func FindFiles(names ...string) (files []string, err error) {
	for _, name := range names {
		if name == StandardInput {
			files = append(files, name)
			continue
		}
		found := []string{name}
		if _, err := os.Lstat(name); err != nil && strings.ContainsAny(name, "*?[") {
			found, _ = filepath.Glob(name)
		}
		before := len(files)
		for _, root := range found {
			err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
				if err == nil && !d.IsDir() && (path == root || strings.EqualFold(filepath.Ext(path), ".txt")) {
					files = append(files, path)
				}
				return err
			})
			if err != nil {
				return nil, err
			}
		}
		if len(files) == before {
			return nil, fmt.Errorf("there is no scenario (*.txt) in %s", name)
		}
	}
	return slices.Compact(files), nil
}
