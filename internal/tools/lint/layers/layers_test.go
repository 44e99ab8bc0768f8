// Package layers states the order of coup's layers, and checks that every import follows it.
package layers

import (
	"io/fs"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"coup/internal/version"
)

// layers lists the directories from the top layer down. A package imports only from its own layer and from later ones.
// A name stands for a directory at the top level or in internal.
var layers = [][]string{
	{"", "cmd", "command", "couptest", "raftlab", "examples", "testing", "tools"},
	{"campaign"},
	{"run"},
	{"results"},
	{"judge"},
	{"systems"},
	{"spec"},
	{"nemesis", "workload", "checker"},
	{"cluster", "docker", "history", "host"},
	{"raftnode"},
	{"atomicfile", "catchup", "checkout", "docgen", "faultspec", "flaghelp", "format", "machine", "namespace", "plaintext",
		"process", "random", "secret", "seeds", "usage", "version"},
}

// exceptions lists the imports that run against the order.
var exceptions = []string{
	// Every reader of a stored file passes it through the migrations.
	"internal/judge imports internal/results/migrate",
	"internal/judge/recurrence imports internal/results/migrate",
	"cluster/crashpoint imports internal/results/migrate/coverage",
	"systems/endpoints imports internal/results/migrate",
	// The judge is a function of a stored record, which contains the results of the judge's subpackages.
	"internal/judge imports internal/results/rundir",
	// A system file lists known failures, and a mistake in a signature is reported when the file is read.
	"systems/file imports internal/judge/failure",
}

// migrations is the package that converts stored data to its current form.
const migrations = "internal/results/migrate"

// Catches an import of a higher layer, and a directory that is in none.
func TestImportsFollowTheLayers(t *testing.T) {
	layerOf := func(path string) int {
		dir, _, _ := strings.Cut(strings.TrimPrefix(path, "internal/"), "/")
		layer := slices.IndexFunc(layers, func(dirs []string) bool { return slices.Contains(dirs, dir) })
		require.GreaterOrEqual(t, layer, 0, "%s is in no layer", path)
		return layer
	}
	var upward []string
	for from, imported := range list(t, "Imports") {
		for _, to := range imported {
			if layerOf(to) < layerOf(from) {
				upward = append(upward, from+" imports "+to)
			}
			// Below the top layer, only raftnode's adapter knows raftnode, so the suite can test any system.
			if within(to, "raftnode") && layerOf(from) > 0 {
				assert.True(t, within(from, "raftnode") || within(from, "systems/raftnode"), "%s imports %s", from, to)
			}
			if within(to, "systems/raftnode") || to == "systems/builtin" {
				assert.True(t, layerOf(from) == 0 || within(from, "systems/raftnode") || from == "systems/builtin",
					"%s imports %s", from, to)
			}
			// The readers of stored files import the migrations, which therefore import none of them.
			if from == migrations {
				assert.Greater(t, layerOf(to), layerOf(from), "%s imports %s", from, to)
			}
			// A run stores its record, but renders no pages.
			if within(from, "internal/run") && within(to, "internal/results") {
				assert.Equal(t, "internal/results/rundir", to, "%s imports it", from)
			}
		}
	}
	assert.ElementsMatch(t, exceptions, upward)
}

// These packages are in the top layer or below the runner, but work with any system and render no pages, respectively.
func TestSharedPackagesNeedNeitherRaftnodeNorPages(t *testing.T) {
	dependencies := list(t, "Deps")
	for _, from := range []string{"couptest", "internal/command/cli", "internal/command/terminal"} {
		require.NotEmpty(t, dependencies[from])
		for _, to := range dependencies[from] {
			assert.False(t, within(to, "raftnode") || within(to, "raftlab"), "%s depends on %s", from, to)
		}
	}
	require.NotEmpty(t, dependencies["internal/results/rundir"])
	for _, to := range dependencies["internal/results/rundir"] {
		assert.False(t, within(to, "internal/results") && !within(to, migrations),
			"the runner and the judge depend on %s, through rundir", to)
	}
}

// Every Go test that uses coup compiles what couptest imports, so its list of third-party packages must not grow.
func TestCouptestIsLight(t *testing.T) {
	out, err := exec.Command("go", "list", "-deps", "-f", "{{if and .Module (not .Module.Main)}}{{.ImportPath}}{{end}}",
		version.Module+"/couptest").Output()
	require.NoError(t, err)
	require.LessOrEqual(t, len(strings.Fields(string(out))), 124)
}

func within(path, dir string) bool { return path == dir || strings.HasPrefix(path, dir+"/") }

// list returns a field of go list, such as Imports, for each package of this module. It omits other modules, and paths
// are relative to the module.
func list(t *testing.T, field string) map[string][]string {
	// "go test" reuses a cached result until a file changes that the test itself has accessed.
	require.NoError(t, filepath.WalkDir("../../../..", func(string, fs.DirEntry, error) error { return nil }))
	out, err := exec.Command("go", "list", "-f", `{{.ImportPath}} {{join .`+field+` " "}}`, version.Module+"/...").Output()
	require.NoError(t, err)
	all := map[string][]string{}
	for line := range strings.Lines(string(out)) {
		var paths []string
		for path := range strings.FieldsSeq(line) {
			if within(path, version.Module) {
				paths = append(paths, strings.TrimPrefix(path[len(version.Module):], "/"))
			}
		}
		all[paths[0]] = paths[1:]
	}
	return all
}
