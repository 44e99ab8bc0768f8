package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// snapshotOf builds a module from source files, by directory, and returns the snapshot of its public packages.
func snapshotOf(t *testing.T, sources map[string]string) string {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "go.mod"), []byte("module coup\n\ngo 1.26\n"), 0o644))
	for path, source := range sources {
		require.NoError(t, os.MkdirAll(filepath.Join(dir, path), 0o755))
		source = "package " + filepath.Base(path) + "\n" + source
		require.NoError(t, os.WriteFile(filepath.Join(dir, path, "a.go"), []byte(source), 0o644))
	}
	all, err := load(dir, fromSource, func(path string) bool { return !isInternal(path) })
	require.NoError(t, err)
	return snapshot(all)
}

func TestChanges(t *testing.T) {
	const a = `import "coup/internal/b"
type T struct { N int; b.Inner }
func (T) M() {}
type I interface { Do(b.Inner) }
const Half = 0.5
func Map[K comparable](K) {}`
	const b = `type Inner struct { Deep string }`
	releases := map[string]string{"v1": snapshotOf(t, map[string]string{"a": a, "internal/b": b})}
	for name, c := range map[string]struct{ old, new, problem string }{
		"added field":                  {"N int;", "N, O int;", ""},
		"changed field":                {"N int", "N uint", "Coup_a_T.N: changed"},
		"no longer comparable":         {"N int;", "N int; s []int;", "comparable"},
		"pointer receiver":             {"(T) M", "(*T) M", "M: removed"},
		"added interface method":       {"Do(b.Inner)", "Do(b.Inner); More()", "More: added"},
		"changed constant":             {"0.5", "0.25", "Half: value changed"},
		"removed function":             {"func Map", "func mapped", "Map: removed"},
		"field of an internal type":    {"Deep string", "Deep bool", "Deep: changed"},
		"type renamed behind an alias": {"type Inner ", "type Inner = Other\ntype Other ", ""},
	} {
		t.Run(name, func(t *testing.T) {
			edit := func(source string) string { return strings.Replace(source, c.old, c.new, 1) }
			current := snapshotOf(t, map[string]string{"a": edit(a), "internal/b": edit(b)})
			problems, err := compare(releases, current, "")
			require.NoError(t, err)
			if c.problem == "" {
				require.Empty(t, problems)
				return
			}
			require.Contains(t, strings.Join(problems, "\n"), c.problem)
			left, err := compare(releases, current, strings.Join(problems, "\n"))
			require.NoError(t, err)
			require.Empty(t, left, "listed conflicts are accepted")
		})
	}
	problems, err := compare(releases, releases["v1"], "v1: Coup_a_T: removed")
	require.NoError(t, err)
	require.Len(t, problems, 1, "a stale conflict is reported")
}
