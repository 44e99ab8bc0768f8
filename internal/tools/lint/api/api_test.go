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

// A new name must be recorded, and is protected from then on.
func TestNewNamesMustBeRecorded(t *testing.T) {
	tree, dir := t.TempDir(), t.TempDir()
	write := func(dir, name, text string) {
		require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
	}
	const released = "type T struct{ Old int }"
	write(dir, "conflicts.txt", "")
	write(dir, "releases/v1.txt", snapshotOf(t, map[string]string{"history": released}))
	write(tree, "go.mod", "module coup\n\ngo 1.26\n")
	write(tree, "history/a.go", "package history\n"+released)
	require.NoError(t, check(tree, dir, true))
	write(tree, "other/a.go", "package other\nfunc NotGuaranteed() {}")
	require.NoError(t, check(tree, dir, false))

	for name, added := range map[string]string{
		"Coup_history_T.New": "type T struct{ Old, New int }",
		"Coup_history_F":     released + "\nfunc F() {}",
		"Coup_history_T.M":   released + "\nfunc (T) M() {}",
	} {
		write(tree, "history/a.go", "package history\n"+added)
		require.ErrorContains(t, check(tree, dir, false), name+": added")
		require.NoError(t, check(tree, dir, true))
		require.NoError(t, check(tree, dir, false))

		write(tree, "history/a.go", "package history\n"+released)
		require.ErrorContains(t, check(tree, dir, false), "next: "+name+": removed")
		require.ErrorContains(t, check(tree, dir, true), "removed", "an update must not forget a name")
		require.NoError(t, os.Remove(snapshotFile(dir, next)))
		require.NoError(t, check(tree, dir, true))
	}
}
