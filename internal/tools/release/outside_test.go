package main

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

// Each way of installing coup produces a verdict in a directory outside the repository. Catches a binary that needs the
// checkout, an archive without a binary, and a copy that Go cannot fetch.
func TestInstalledOutside(t *testing.T) {
	if os.Getenv("COUP_OUTSIDE") == "" {
		t.Skip("compiles everything anew, for minutes: set COUP_OUTSIDE=1")
	}
	t.Chdir("../../..")
	t.Run("make install", func(t *testing.T) {
		prefix := t.TempDir()
		run(t, ".", nil, "make", "install", "PREFIX="+prefix)
		verdict(t, filepath.Join(prefix, "bin"))
	})
	t.Run("an archive", func(t *testing.T) {
		out, here := t.TempDir(), platform{runtime.GOOS, runtime.GOARCH}
		require.NoError(t, release(out, "v0.0.1", here.system+"/"+here.architecture))
		archives, err := filepath.Glob(filepath.Join(out, "*-"+here.architecture+".tar.gz"))
		require.NoError(t, err)
		require.NotEmpty(t, archives)
		verdict(t, filepath.Dir(unpack(t, archives[0])))
	})
	t.Run("Go, from a git URL", func(t *testing.T) {
		// Git maps the URL to the local directory, so no server is contacted.
		const repository = "example.org/you/coup"
		const path = repository + ".git"
		copied, programs := filepath.Join(t.TempDir(), "coup"), t.TempDir()
		run(t, ".", nil, "make", "module", "MODULE="+path, "DIR="+copied)
		for _, arguments := range [][]string{
			{"init", "-q"}, {"add", "-A"},
			{"-c", "user.name=you", "-c", "user.email=you@example.org", "commit", "-q", "-m", "coup"}, {"tag", "v0.0.1"},
		} {
			run(t, copied, nil, "git", arguments...)
		}
		environment := []string{
			"GOBIN=" + programs, "GOPRIVATE=example.org", "GOFLAGS=",
			"GIT_CONFIG_COUNT=1", "GIT_CONFIG_KEY_0=url.file://" + copied + ".insteadOf",
			"GIT_CONFIG_VALUE_0=https://" + repository,
		}
		run(t, programs, environment, "go", "install", path+"/cmd/...@v0.0.1")
		verdict(t, programs)

		// Run the tests in an external module: one for a server, and one for containers if Docker is available. The go
		// command links with C libraries where it can, and such a test binary cannot itself run in containers.
		mine := t.TempDir()
		for _, example := range []string{"own", "dockertest"} {
			require.NoError(t, os.CopyFS(filepath.Join(mine, example), os.DirFS(filepath.Join(copied, "examples", example))))
		}
		if _, missing := exec.LookPath("gcc"); missing == nil {
			environment = append(environment, "CGO_ENABLED=1")
		}
		run(t, mine, environment, "go", "mod", "init", "mine")
		run(t, mine, environment, "go", "get", path+"@v0.0.1")
		run(t, mine, environment, "go", "mod", "tidy")
		t.Log(run(t, mine, environment, "go", "test", "-v", "./..."))
	})
}

// verdict tests a cluster with the coup binary in programs, working in an empty directory.
func verdict(t *testing.T, programs string) {
	t.Helper()
	out := run(t, t.TempDir(), nil, filepath.Join(programs, "coup"), "run", "--env", "sim", "--seed", "1")
	require.Contains(t, out, "PASS")
}

func run(t *testing.T, dir string, environment []string, program string, arguments ...string) string {
	t.Helper()
	cmd := exec.Command(program, arguments...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), environment...)
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, string(out))
	return string(out)
}

// unpack unpacks an archive, and returns the location of its coup binary.
func unpack(t *testing.T, archive string) (program string) {
	t.Helper()
	packed, err := os.Open(archive)
	require.NoError(t, err)
	defer packed.Close()
	plain, err := gzip.NewReader(packed)
	require.NoError(t, err)
	dir := t.TempDir()
	for files := tar.NewReader(plain); ; {
		header, err := files.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		require.NoError(t, err)
		if header.Typeflag != tar.TypeReg {
			continue
		}
		path := filepath.Join(dir, filepath.FromSlash(header.Name))
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
		content, err := io.ReadAll(files)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(path, content, header.FileInfo().Mode()))
		if filepath.Base(path) == "coup" {
			program = path
		}
	}
	require.NotEmpty(t, program, "the archive has no coup")
	return program
}
