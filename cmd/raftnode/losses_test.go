//go:build unix

package main

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"coup/raftnode/api"
	"coup/raftnode/client"
)

// begins starts the only member of a new cluster on the data that restore or recover produced.
func (c *testCluster) begins(t *testing.T, i int) string {
	n := c.nodes[c.id(i)]
	n.arguments = slices.DeleteFunc(n.arguments, func(a string) bool { return a == "--bootstrap" })
	n.arguments = append(n.arguments, "--join")
	n.start(t)
	eventually(t, func() bool {
		st, err := c.client.Status(t.Context(), n.id)
		return err == nil && st.Role == "leader"
	})
	return n.id
}

func (c *testCluster) id(i int) string { return "n" + string(rune('0'+i)) }

// holds waits until a linearizable read of key returns value.
func (c *testCluster) holds(t *testing.T, at, key, value string) {
	t.Helper()
	eventually(t, func() bool {
		got, err := c.client.Read(t.Context(), at, key)
		return err == nil && got.Value == value
	})
}

// First all disks are lost, then two of three. Catches a backup from which no cluster can be restored, or one that
// omits acknowledged writes.
func TestLostDisks(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, quick...)
	leader := c.followed(t)
	write := func(at, key string) { c.write(t, at, key, "v") }
	write(leader, "before")
	eventually(t, func() bool { _, err := c.client.OpenSession(t.Context(), leader, 1<<40); return err == nil })
	var open int
	eventually(t, func() bool { st, err := c.client.Status(t.Context(), leader); open = st.Sessions; return err == nil })
	file := filepath.Join(t.TempDir(), "backup")
	c.done(t, c.id(2), "backup", "--out", file)
	write(leader, "after")
	lost := c.read(t, leader, "after")
	for i := 1; i <= 3; i++ {
		c.nodes[c.id(i)].kill()
		require.NoError(t, os.RemoveAll(c.nodes[c.id(i)].data))
	}

	data := c.nodes["n1"].data
	run := func(code int, line ...string) {
		t.Helper()
		require.Equal(t, code, execute(t.Context(), line), "%v", line)
	}
	run(exitUsage, "restore", "--id", "n1", "--data", data)
	run(exitFailure, "restore", "--id", "n1", "--data", data, "--from", os.Args[0])
	run(0, "restore", "--id", "n1", "--data", data, "--from", file, "--advertise", c.nodes["n1"].host)
	run(exitFailure, "restore", "--id", "n1", "--data", data, "--from", file)
	c.begins(t, 1)
	c.holds(t, "n1", "before", "v")
	c.holds(t, "n1", "after", "")
	st, err := c.client.Status(t.Context(), "n1")
	require.NoError(t, err)
	require.Positive(t, open)
	require.Equal(t, open, st.Sessions, "sessions are kept")
	write("n1", "restored")
	restored := c.read(t, "n1", "restored")
	require.Greater(t, restored.Revision, lost.Revision, "a fencing token")
	_, err = c.client.Changes(t.Context(), "n1", client.Range{}, lost.Revision)
	var refused *client.Error
	require.ErrorAs(t, err, &refused)
	require.Equal(t, api.Compacted, refused.Type, "who watched the old cluster missed something")
	for i := 2; i <= 3; i++ {
		n := c.nodes[c.id(i)]
		n.arguments = append(slices.DeleteFunc(n.arguments, func(a string) bool { return a == "--bootstrap" }), "--join")
		n.start(t)
		c.awaitStanding(t, n.id, api.PhaseOutside, "to be added")
		c.done(t, "n1", "add", n.id+"="+n.host, "--wait", "60s")
	}
	eventually(t, func() bool {
		got, err := c.client.Stale(t.Context(), "n3", "restored")
		return err == nil && got.Found
	})

	for i := 1; i <= 3; i++ {
		c.nodes[c.id(i)].kill()
	}
	survivor := c.nodes["n3"]
	run(exitUsage, "recover", "--id", "n3", "--data", survivor.data)
	run(exitFailure, "recover", "--id", "n1", "--data", survivor.data, "--accept-data-loss")
	run(0, "recover", "--id", "n3", "--data", survivor.data, "--accept-data-loss")
	require.NoError(t, checkRecovered(vfs.Default, survivor.data))
	require.NoError(t, os.WriteFile(filepath.Join(survivor.data, recoveringFile), nil, 0o600))
	require.ErrorContains(t, checkRecovered(vfs.Default, survivor.data), "run raftnode recover again")
	run(0, "recover", "--id", "n3", "--data", survivor.data, "--accept-data-loss")
	c.begins(t, 3)
	c.holds(t, "n3", "before", "v")
	c.holds(t, "n3", "restored", "v")
	write("n3", "recovered")
}
