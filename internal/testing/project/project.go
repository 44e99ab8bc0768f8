// Package project stands in for a user's project in tests that check that a run leaves it unchanged.
package project

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// Content is the only line of each file that Write creates.
const Content = "written by the user"

// Write creates files below root, and the directories that hold them.
func Write(t testing.TB, root string, names ...string) {
	t.Helper()
	for _, name := range names {
		path := filepath.Join(root, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
		require.NoError(t, os.WriteFile(path, []byte(Content+"\n"), 0o644))
	}
}

// Snapshot returns the mode of every path below root and, for a regular file, its modification time and content.
func Snapshot(t testing.TB, root string) map[string]string {
	t.Helper()
	all := map[string]string{}
	require.NoError(t, filepath.Walk(root, func(path string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		if all[path] = info.Mode().String(); !info.Mode().IsRegular() {
			return nil
		}
		content, err := os.ReadFile(path)
		all[path] = fmt.Sprintf("%v %v %q", info.Mode(), info.ModTime(), content)
		return err
	}))
	return all
}
