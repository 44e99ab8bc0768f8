package systems

import (
	"debug/elf"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// The containers have no shared libraries. Catches a binary that needs them because the user's settings for the go
// command affected the build.
func TestBuildIgnoresTheUsersFlags(t *testing.T) {
	settings := filepath.Join(t.TempDir(), "env")
	require.NoError(t, os.WriteFile(settings, []byte("GOFLAGS=-buildmode=pie\n"), 0o644))
	t.Setenv("GOENV", settings)
	t.Setenv("GOCACHE", goCache(t))
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Setenv("GOFLAGS", "")
	var reported []string
	ctx := WithProgress(t.Context(), func(text string) { reported = append(reported, text) })
	program, err := Source{
		Name: "tiny", Version: "v1", Package: ".", Module: "module tiny\n",
		Files: map[string]string{"main.go": "package main // not compiled before: " + settings + "\n\nfunc main() {}\n"},
	}.Build(ctx, "")
	require.NoError(t, err)
	require.Equal(t, "building tiny@v1 (first use only)", reported[0])
	require.Contains(t, reported, "building tiny@v1 (first use only): 0 modules downloaded, 1 package compiled")
	file, err := elf.Open(program)
	require.NoError(t, err)
	defer file.Close()
	require.Equal(t, elf.ET_EXEC, file.Type)
}

// goCache returns the directory of the existing build cache.
func goCache(t *testing.T) string {
	if kept := os.Getenv("GOCACHE"); kept != "" {
		return kept
	}
	cache, err := os.UserCacheDir()
	require.NoError(t, err)
	return filepath.Join(cache, "go-build")
}
