package couptest_test

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/couptest"
	"coup/history"
	"coup/internal/testing/project"
	"coup/workload"
)

// TestCarelessSpecimen is run by TestATestLeavesTheProjectAloneInNamespaces. Its node changes what it can, and exits.
func TestCarelessSpecimen(t *testing.T) {
	root := os.Getenv("COUP_SPECIMEN_PROJECT")
	if root == "" {
		t.Skip("only run by other tests")
	}
	const script = `for file in testdata/store.log "$0/store/testdata/store.log" "$0/go.mod" "$0/store/new" "$HOME/.store"
		do echo changed >> "$file"; done; rm -r "$0/docs"; echo the script "has run"; exit 1`
	server := &couptest.Server{SystemName: "careless", Path: "/bin/sh",
		Arguments: func(cluster.Launch) []string { return []string{"-c", script, root} },
		Ask: func(context.Context, string, workload.Op) (history.Value, error) {
			return nil, couptest.Failed(errors.ErrUnsupported)
		}}
	couptest.Test(t, couptest.Plan{System: server, Nodes: 1, Faults: "none"})
}

// Catches a node of a Go test that changes the module or the home directory, and results that land in them.
func TestATestLeavesTheProjectAloneInNamespaces(t *testing.T) {
	if err := couptest.Possible(t.Context()); err != nil {
		t.Skip(err)
	}
	self, err := os.Executable()
	require.NoError(t, err)
	root, home := t.TempDir(), t.TempDir()
	project.Write(t, root, "go.mod", "docs/manual", "store/testdata/store.log")
	project.Write(t, home, ".store")
	before, homeBefore := project.Snapshot(t, root), project.Snapshot(t, home)
	test := exec.Command(self, "-test.run=^TestCarelessSpecimen$")
	test.Dir = filepath.Join(root, "store")
	test.Env = append(test.Environ(), "COUP_SPECIMEN_PROJECT="+root, "HOME="+home, "TMPDIR="+t.TempDir(),
		"XDG_CACHE_HOME="+t.TempDir())
	out, _ := test.CombinedOutput() // it fails, because the node exits
	require.Contains(t, string(out), "the script has run")
	require.Equal(t, before, project.Snapshot(t, root))
	require.Equal(t, homeBefore, project.Snapshot(t, home))
}
