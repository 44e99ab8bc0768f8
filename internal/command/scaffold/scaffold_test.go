package scaffold

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/systems/file"
)

// Catches a template that coup rejects, and an edit that no longer applies to the catalogue's client.
func TestEveryVariantIsAValidSystem(t *testing.T) {
	variants := []Options{{Language: Python, CI: true}, {Language: Go}}
	for _, protocol := range Protocols() {
		variants = append(variants, Options{Language: Python, Protocol: protocol})
	}
	for _, o := range variants {
		dir := t.TempDir()
		files, err := Plan(dir, o)
		require.NoError(t, err, o)
		require.NoError(t, Write(dir, files), o)
		system, err := file.Read(filepath.Join(dir, SystemFile))
		require.NoError(t, err, o)
		require.Empty(t, system.Warnings(), o)
	}
}

func TestWriteCreatesAllFilesOrNone(t *testing.T) {
	files := []File{{Path: "first"}, {Path: "second/third"}}
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "second"), []byte("mine"), 0o644))
	require.Error(t, Write(dir, files))
	require.NoFileExists(t, filepath.Join(dir, "first"))

	// Writing through a dangling link would create a file somewhere else.
	dir = t.TempDir()
	if err := os.Symlink("elsewhere", filepath.Join(dir, "first")); err != nil {
		t.Skip(err)
	}
	require.ErrorIs(t, Write(dir, files), fs.ErrExist)
	require.NoFileExists(t, filepath.Join(dir, "elsewhere"))
}

// Catches a workflow that lacks root or a package, also if it is added to an existing test.
func TestTheWorkflowFitsTheTest(t *testing.T) {
	for protocol, want := range map[string]string{
		"":           `run: sudo -E env [^\n]* coup run`,
		"redis":      `(?s)install -y redis-server\n.*run: sudo -E env [^\n]* coup run`,
		"etcd":       `(?s)install -y etcd-server\n.*run: sudo -E env [^\n]* coup run`,
		"postgresql": `(?s)install -y postgresql python3-psycopg2\n.*run: sudo -E -H [^\n]* coup run.*chown.*upload-artifact`,
		"mariadb":    `(?s)install -y mariadb-server .*python3-pymysql\n.*run: sudo -E -H [^\n]* coup run`,
	} {
		dir := t.TempDir()
		files, err := Plan(dir, Options{Language: Python, Protocol: protocol, CI: true})
		require.NoError(t, err)
		last := len(files) - 1
		require.Regexp(t, want, files[last].Text)
		require.NoError(t, Write(dir, files[:last]))
		later, err := Plan(dir, Options{Language: Python, CI: true})
		require.NoError(t, err)
		require.Equal(t, files[last:], later)
	}
}

func TestReadyMadeClients(t *testing.T) {
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip(err)
	}
	dir := t.TempDir()
	t.Setenv("CLIENTS", dir)
	for _, protocol := range Protocols() {
		client, err := clientFor(protocol)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(filepath.Join(dir, protocol+"_client.py"), []byte(client), 0o644))
	}
	out, err := exec.Command("python3", "-B", "testdata/clients_test.py").CombinedOutput()
	require.NoError(t, err, "%s", out)
}
