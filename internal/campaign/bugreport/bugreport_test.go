//go:build unix

package bugreport

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/model"
	"coup/checker/record"
	"coup/cluster"
	"coup/internal/campaign/replay"
	"coup/internal/results/report"
	"coup/internal/results/rundir"
	"coup/internal/run/runner"
	"coup/internal/secret"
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
			Info: rundir.Info{Program: &rundir.Program{Path: "/bin/sh"}}},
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
	r.Project = dir
	r.Software = storeWithFiles{paths: []string{key, file("cert", "-----BEGIN CERTIFICATE-----\n", 0o644), token}}
	require.NoError(t, r.Write(out))
	copied, err := filepath.Glob(filepath.Join(out, "files", "*"))
	require.NoError(t, err)
	require.Equal(t, []string{filepath.Join(out, "files", "cert")}, copied)
	text, err := os.ReadFile(filepath.Join(out, TextFile))
	require.NoError(t, err)
	require.Contains(t, string(text), "credentials:\n\n```\n"+key+"\n"+token+"\n```")
}

// Catches a script that works only beside the checkout, or on data with other permissions and without its links.
func TestTheScriptNeedsNoCheckout(t *testing.T) {
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip(err)
	}
	for _, data := range []string{workDir + "/data", "."} {
		r, out := crashed(t), t.TempDir()
		r.Project = filepath.Join(t.TempDir(), "my project")
		for name, text := range map[string]string{
			"bin/launch":         "#!/bin/sh\n. \"$(dirname \"$0\")/settings\"\nexec python3 -u -m store.main \"$@\"",
			"bin/settings":       "export PYTHONPATH=src SCHEMA=migrations",
			"src/store/main.py":  "from . import start",
			"src/store/start.py": "import sys, helper as h\nh.show(*sys.argv[1:])",
			"helper.py": `import os
def show(data, *flags):
    print(oct(os.stat(data + "/db").st_mode), os.readlink(data + "/now"), *(open(f[4:]).read() for f in flags))`,
			"a/conf": "A", "b/conf": "B", "c/conf": "C", "unrelated": "", "migrations/1.sql": "",
		} {
			path := filepath.Join(r.Project, name)
			require.NoError(t, errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o755),
				os.Chmod(path, 0o755)))
		}
		kept := filepath.Join(r.run.Dir, r.failure.Data[0])
		require.NoError(t, errors.Join(os.Mkdir(kept+"/db", 0o700), os.Symlink("id", kept+"/now"),
			os.Symlink("/mnt/elsewhere", kept+"/wal"), os.Symlink(r.Project+"/c/conf", r.Project+"/link")))
		r.run.Info.Program = rundir.ProgramAt(r.Project + "/bin/launch")
		r.Software = storeWithFiles{paths: []string{data, "--a=a/conf", "--b=" + r.Project + "/b/conf", "--c=link"}}
		require.NoError(t, errors.Join(r.Write(out), os.RemoveAll(r.Project)))

		printed, _ := exec.Command("sh", filepath.Join(out, scriptFile)).CombinedOutput()
		require.Equal(t, "0o40700 id A B C\n", string(printed))
		require.NoFileExists(t, out+"/files/unrelated")
		text, err := os.ReadFile(filepath.Join(out, TextFile))
		require.NoError(t, err)
		require.Contains(t, string(text), "\n/mnt/elsewhere\n")
		require.Contains(t, string(text), "/migrations\n")
	}
}

func TestTheExpectedBehaviorIsTheDeclaredGuarantee(t *testing.T) {
	r := crashed(t)
	r.failure = checker.Failure{Verdict: record.Violation, Checker: checker.NameObjects}
	r.run.Options.Workload, r.run.Info.Check.Model = "queue", "queue"
	require.Contains(t, r.expected(), "first in, first out")
	r.run.Info.Check.Queue.Ordering = model.Unordered
	require.NotContains(t, r.expected(), "first in, first out")
	require.Contains(t, r.expected(), model.ExactlyOnce)
}

// wrappedStore runs its program through a shell, from an argument, a variable and a file.
type wrappedStore struct{ store }

func (wrappedStore) Process(l cluster.Launch) (cluster.Process, error) {
	return cluster.Process{
		Program:     "/bin/sh",
		Arguments:   []string{l.Kept + "/start", l.Binary, l.Binary + ".conf", l.Data},
		Environment: []string{"SERVER=" + l.Binary},
		Files:       map[string][]byte{"start": []byte(`sh "$1"; sh "$SERVER"; sh ` + l.Binary + `; cat "$2"`)},
	}, nil
}

func TestAnotherBuildReplacesTheProgramAndNotItsWrapper(t *testing.T) {
	dir, out, r := t.TempDir(), t.TempDir(), crashed(t)
	for name, text := range map[string]string{"old": "echo old", "new": "echo new", "old.conf": "settings"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o755))
	}
	r.Software = wrappedStore{}
	r.run.Info.Program = rundir.ProgramAt(filepath.Join(dir, "old"))
	require.NoError(t, r.Write(out))
	for program, want := range map[string]string{"": "old\nold\nold\n", filepath.Join(dir, "new"): "new\nnew\nnew\n"} {
		start := exec.Command("sh", filepath.Join(out, scriptFile))
		start.Env = append(os.Environ(), "PROGRAM="+program)
		printed, err := start.CombinedOutput()
		require.NoError(t, err, "%s", printed)
		require.Equal(t, want+"settings", string(printed))
	}
}

// Catches a report from which a maintainer cannot build the image or start a node.
func TestTheReportOfABuiltImageHasItsSetup(t *testing.T) {
	r, out := crashed(t), t.TempDir()
	r.run.Info = rundir.Info{Commit: "0123456789ab+ffff"}
	r.Software, r.Dockerfile = storeWithFiles{paths: []string{"--ticks", "17"}}, "server/Dockerfile"
	require.NoError(t, r.Write(out))
	text, err := os.ReadFile(filepath.Join(out, TextFile))
	require.NoError(t, err)
	for _, part := range []string{"Commit 0123456789ab, with uncommitted changes", "system-under-test --ticks 17",
		"docker build --tag system-under-test --file server/Dockerfile server"} {
		require.Contains(t, string(text), part)
	}
}

func TestOnlyTheDataKeepsASecret(t *testing.T) {
	const token = "planted-in-a-report"
	t.Setenv("REPORT_TOKEN", token)
	secret.Add("REPORT_TOKEN", token)
	r, out := crashed(t), t.TempDir()
	r.Software = storeWithFiles{paths: []string{"-c", `echo "$0"; cat id`, "it's " + token}}
	for _, name := range []string{"node.log", "data-before-start/id"} {
		require.NoError(t, os.WriteFile(filepath.Join(r.run.Dir, "nodes", "n2", name), []byte(token), 0o644))
	}
	require.NoError(t, r.Write(out))
	for _, name := range []string{TextFile, scriptFile, "logs/n2/node.log"} {
		text, err := os.ReadFile(filepath.Join(out, name))
		require.NoError(t, err)
		require.NotContains(t, string(text), token, name)
	}
	printed, err := exec.Command("sh", filepath.Join(out, scriptFile)).CombinedOutput()
	require.NoError(t, err, "%s", printed)
	require.Equal(t, "it's "+token+"\n"+token, string(printed))
}
