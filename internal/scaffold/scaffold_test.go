package scaffold

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/systems/file"
)

// Catches a template that coup rejects, and an edit that no longer applies to the catalogue's client.
func TestEveryVariantIsAValidSystem(t *testing.T) {
	variants := []Options{{Language: Python, CI: true}, {Language: Go}}
	for _, protocol := range Protocols() {
		variants = append(variants, Options{Language: Python, Protocol: protocol})
	}
	for _, o := range variants {
		dir := t.TempDir()
		files, err := Plan(dir, o)
		require.NoError(t, err, o)
		require.NoError(t, Write(dir, files), o)
		system, err := file.Read(filepath.Join(dir, SystemFile))
		require.NoError(t, err, o)
		require.Empty(t, system.Warnings(), o)
	}
}

func TestWriteCreatesAllFilesOrNone(t *testing.T) {
	files := []File{{Path: "first"}, {Path: "second/third"}}
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "second"), []byte("mine"), 0o644))
	require.Error(t, Write(dir, files))
	require.NoFileExists(t, filepath.Join(dir, "first"))

	// Writing through a dangling link would create a file somewhere else.
	dir = t.TempDir()
	if err := os.Symlink("elsewhere", filepath.Join(dir, "first")); err != nil {
		t.Skip(err)
	}
	require.ErrorIs(t, Write(dir, files), fs.ErrExist)
	require.NoFileExists(t, filepath.Join(dir, "elsewhere"))
}
