//go:build unix

package bugreport

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/cluster"
	"coup/internal/replay"
	"coup/internal/report"
	"coup/internal/runner"
)

const hostile = "it's `$(touch x)` <b> \"a\""

// store is a program that prints its configuration and its data, and then damages the data.
type store struct{ cluster.Software }

func (store) Traits() cluster.Traits { return cluster.Traits{} }

func (store) Process(l cluster.Launch) (cluster.Process, error) {
	return cluster.Process{
		Arguments:   []string{"-c", `echo "$GREETING $0"; cat "$1" "$2/id"; rm "$2/id"`, l.Address, l.Kept + "/conf", l.Data},
		Environment: []string{"GREETING=" + hostile},
		Files:       map[string][]byte{"conf": []byte(hostile + "\n```\n")},
	}, nil
}

// crashed returns the report for a run in which n2 cannot restart.
func crashed(t *testing.T) *Report {
	dir := t.TempDir()
	for name, text := range map[string]string{"data-before-start/id": "before", "data/id": "after",
		"node.log": "started\n```\n" + hostile + "\n"} {
		path := filepath.Join(dir, "nodes", "n2", name)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o755))
		require.NoError(t, os.WriteFile(path, []byte(text), 0o644))
	}
	return &Report{
		Software: store{}, steps: []replay.Step{{Text: hostile}},
		run: &replay.Recording{Dir: dir, Options: runner.Defaults(),
			Info: report.Info{Program: &report.Program{Path: "/bin/sh"}}},
		failure: checker.Failure{Title: hostile, Signature: "crash: x", Nodes: []string{"n2"}, Proof: []string{hostile},
			Data: []string{"nodes/n2/data-before-start"}},
	}
}

// Catches a script that uses the data as the failed start left it, that changes its evidence, or that executes text.
func TestTheScriptStartsTheNodeOnACopyOfItsData(t *testing.T) {
	out := filepath.Join(t.TempDir(), "bug report")
	require.NoError(t, crashed(t).Write(out))
	for range 2 {
		printed, err := exec.Command("sh", filepath.Join(out, scriptFile)).CombinedOutput()
		require.NoError(t, err, "%s", printed)
		require.Equal(t, hostile+" 127.0.0.2\n"+hostile+"\n```\nbefore", string(printed))
	}
}

func TestTextOfTheSystemStaysText(t *testing.T) {
	out := t.TempDir()
	require.NoError(t, crashed(t).Write(out))
	text, err := os.ReadFile(filepath.Join(out, TextFile))
	require.NoError(t, err)
	escaped := report.InMarkdown(hostile)
	for _, part := range []string{"# " + escaped, "1. " + escaped, "````\nstarted\n```\n" + hostile + "\n````\n"} {
		require.Contains(t, string(text), part)
	}
	require.FileExists(t, filepath.Join(out, "logs", "n2", "node.log"))
}

// Catches a downloaded run that makes the report include a file from elsewhere, and a report that overwrites files.
func TestBadDirectoriesAreRefused(t *testing.T) {
	r, out := crashed(t), t.TempDir()
	secret := filepath.Join(t.TempDir(), "secret")
	require.NoError(t, os.WriteFile(secret, []byte("secret"), 0o600))
	require.ErrorContains(t, r.Write(filepath.Dir(secret)), "not an empty directory")
	require.FileExists(t, secret)

	require.NoError(t, os.Symlink(secret, filepath.Join(r.run.Dir, "nodes", "n2", "other.log")))
	require.Error(t, r.Write(out))
	left, err := os.ReadDir(out)
	require.NoError(t, err)
	require.Empty(t, left)
}

// storeWithFiles is a program whose arguments are paths.
type storeWithFiles struct {
	store
	paths []string
}

func (s storeWithFiles) Process(cluster.Launch) (cluster.Process, error) {
	return cluster.Process{Arguments: s.paths}, nil
}

func TestSecretFilesAreOmitted(t *testing.T) {
	dir, out, r := t.TempDir(), t.TempDir(), crashed(t)
	file := func(name, text string, mode os.FileMode) string {
		path := filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(path, []byte(text), mode))
		require.NoError(t, os.Chmod(path, mode)) // regardless of the umask
		return path
	}
	key, token := file("key", "x\n-----BEGIN EC PRIVATE KEY-----\n", 0o644), file("token", "x", 0o640)
	r.Software = storeWithFiles{paths: []string{key, file("cert", "-----BEGIN CERTIFICATE-----\n", 0o644), token}}
	require.NoError(t, r.Write(out))
	copied, err := filepath.Glob(filepath.Join(out, "files", "*"))
	require.NoError(t, err)
	require.Equal(t, []string{filepath.Join(out, "files", "cert")}, copied)
	text, err := os.ReadFile(filepath.Join(out, TextFile))
	require.NoError(t, err)
	require.Contains(t, string(text), "credentials:\n\n```\n"+key+"\n"+token+"\n```")
}
