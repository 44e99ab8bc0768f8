package buildcontext_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster/buildlog"
	"coup/docker/buildcontext"
	"coup/docker/dockerignore"
)

// read returns the context of a new project, whose results are in "out".
func read(t *testing.T, dockerfile string, changes map[string]string) *buildcontext.Context {
	t.Helper()
	dir := t.TempDir()
	usual := map[string]string{"Dockerfile": dockerfile, ".dockerignore": "*.tmp\nDockerfile", "src/a.go": "1"}
	for _, files := range []map[string]string{usual, changes} {
		for name, text := range files {
			require.NoError(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
			require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644))
		}
	}
	ctx := buildlog.WithResults(t.Context(), filepath.Join(dir, "out"))
	c, err := buildcontext.Read(ctx, dockerignore.Compile, dir, filepath.Join(dir, "Dockerfile"), "")
	require.NoError(t, err)
	return c
}

func TestWhatChangesTheDigest(t *testing.T) {
	for _, c := range []struct {
		dockerfile, file string
		changes          bool
	}{
		{"COPY . /", "src/a.go", true},
		{"COPY . /", "README", true},
		{"COPY . /", "Dockerfile", true},
		{"COPY . /", "a.tmp", false},
		{"COPY . /", "out/index.html", false},
		{"COPY . /", "earlier/runs/latest/run.json", false},
		{"COPY . /", ".git/index", false},
		{"COPY . /", "__pycache__/kit.pyc", false},
		{"copy --chown=1 go.* \\\n # why\n ./src/ /app/", "src/a.go", true},
		{"COPY go.* src /app/", "go.sum", true},
		{"COPY src /\nCOPY --from=build . /", "README", false},
		{"COPY src /\nCOPY $FILE /", "README", true},
		{"COPY [\"a b\", \"/\"]", "a b", true},
		{"COPY src /\nRUN --mount=target=. make", "Makefile", true},
		{"COPY src /\nRUN --mount=type=cache,target=/c make", "Makefile", false},
		{"FROM builder:onbuild", "README", true},
	} {
		changed := read(t, c.dockerfile, map[string]string{c.file: "2"})
		require.Equal(t, c.changes, read(t, c.dockerfile, nil).Digest != changed.Digest, c)
	}
}

func TestTheBuilderGetsNoResults(t *testing.T) {
	c := read(t, "COPY . /", map[string]string{"out/index.html": "", "a.tmp": ""})
	dir, remove, err := c.Stage()
	require.NoError(t, err)
	var names []string
	require.NoError(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, _ fs.DirEntry, err error) error {
		names = append(names, name)
		return err
	}))
	require.Equal(t, []string{".", ".dockerignore", "Dockerfile", "src", "src/a.go"}, names)
	remove()
	require.NoDirExists(t, dir)

	c = read(t, "COPY . /", nil)
	dir, remove, err = c.Stage()
	require.NoError(t, err)
	remove()
	require.FileExists(t, filepath.Join(dir, "src/a.go"), "the user's own directory must stay")
}

// Catches a batch whose results get into the image of a command that has a results directory of its own.
func TestTheResultsOfAnyCommandAreRecognized(t *testing.T) {
	for name, want := range map[string]bool{"runs/latest/batch.json": true, "failed-before.json": true, "runs/a": false} {
		dir := t.TempDir()
		path := filepath.Join(dir, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
		require.NoError(t, os.WriteFile(path, nil, 0o644))
		require.Equal(t, want, buildcontext.IsResults(t.Context(), dir), name)
	}
}
