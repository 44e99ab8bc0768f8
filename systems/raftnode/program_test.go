package raftnode

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches a binary that would fail in a container only when the cluster is started.
func TestCheckStatic(t *testing.T) {
	dir := t.TempDir()
	text := filepath.Join(dir, "text")
	require.NoError(t, os.WriteFile(text, []byte("#!/bin/sh\n"), 0o755))
	plain := filepath.Join(dir, "plain")
	require.NoError(t, os.WriteFile(plain, []byte("x"), 0o644))
	for _, test := range []struct{ path, want string }{
		{filepath.Join(dir, "missing"), "make build"},
		{dir, "is a directory"},
		{plain, "is not executable"},
		{text, "is not a Linux program"},
	} {
		require.ErrorContains(t, checkStatic(test.path), test.want)
	}
	require.NoError(t, os.WriteFile(text+"-linux-arm64", nil, 0o755))
	require.NoError(t, checkStatic(text), "containers run the one beside it")
}
