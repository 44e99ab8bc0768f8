package findings

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/internal/judge/failure"
)

func TestFindingsAreNarrowAndOnlyForTheirVersions(t *testing.T) {
	for system, entries := range builtIn() {
		known := In(entries[0].Versions[0], entries)
		require.NotEmpty(t, known, system)
		require.NoError(t, failure.Validate(known))
		require.Empty(t, failure.Warnings(known))
		for _, k := range known {
			require.True(t, IsOwn(k) && k.Strict, k.Link)
			require.FileExists(t, "../../"+k.Link)
		}
		require.Empty(t, In(entries[0].Versions[0]+"0", entries), system)
		require.Equal(t, known, OfRelease(system+"@"+entries[0].Versions[0]))
		require.Empty(t, OfRelease(system))
		require.Empty(t, Of(system+"@"+entries[0].Versions[0], "a program of unknown version"))
	}
}

func TestEveryFindingHasAnEntry(t *testing.T) {
	glob := func(pattern string) []string {
		paths, _ := filepath.Glob("../../" + pattern)
		require.NotEmpty(t, paths)
		return paths
	}
	entries := string(source)
	for _, path := range slices.Concat(glob("systems/catalogue/*/*.toml"), glob("docs/findings/systems/*/*.toml")) {
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		entries += string(text)
	}
	for _, page := range glob("docs/findings/*-*.md") {
		require.True(t, strings.Contains(entries, `= "docs/findings/`+filepath.Base(page)), page)
	}
}
