package stored

import (
	"bytes"
	"encoding/json"
	"io/fs"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/stretchr/testify/require"

	"coup/cluster/netns"
	"coup/internal/command"
)

func TestMain(m *testing.M) {
	netns.Init() // namespaces start this program again, which must not run the tests there
	testscript.Main(m, map[string]func(){"coup": func() { command.Main(nil) }})
}

// unpack returns a new directory with the content of an archive, whose name lacks the extension.
func unpack(t *testing.T, name string) string {
	t.Helper()
	dir, err := filepath.EvalSymlinks(t.TempDir())
	require.NoError(t, err)
	require.NoError(t, Unpack(name+".tar.gz", dir))
	return dir
}

// forEach runs a parallel test on the content of each archive that matches one of the patterns.
func forEach(t *testing.T, patterns string, test func(t *testing.T, project string)) {
	t.Parallel()
	for pattern := range strings.FieldsSeq(patterns) {
		archives, err := fs.Glob(files, "testdata/"+pattern+".tar.gz")
		require.NoError(t, err)
		require.NotEmpty(t, archives, pattern)
		for _, archive := range archives {
			name := strings.TrimSuffix(path.Base(archive), ".tar.gz")
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				test(t, unpack(t, name))
			})
		}
	}
}

// only returns the one path in a project that matches a pattern.
func only(t *testing.T, project, pattern string) string {
	t.Helper()
	found, err := filepath.Glob(filepath.Join(project, pattern))
	require.NoError(t, err)
	require.Len(t, found, 1, pattern)
	return found[0]
}

// coupJSON runs coup in a project, and decodes its result. It fails if coup warns, as it does about a file that it
// cannot read.
func coupJSON(t *testing.T, project string, result any, arguments ...string) {
	t.Helper()
	var messages bytes.Buffer
	cmd := exec.CommandContext(t.Context(), "coup", append(arguments, "--json")...)
	cmd.Dir = project
	cmd.Stderr = &messages
	output, _ := cmd.Output() // the exit code repeats the verdict
	require.NoError(t, json.Unmarshal(output, result), "coup %v: %s", arguments, &messages)
	require.NotContains(t, messages.String(), "coup: warning")
}
