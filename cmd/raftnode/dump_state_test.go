//go:build unix

package main

import (
	"bytes"
	"encoding/json"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/raftnode/api"
	"coup/raftnode/raft"
)

// Catches a dump that omits the cached responses of sessions, or whose hash differs from the one the node reported.
func TestStateOfAStoppedNode(t *testing.T) {
	t.Parallel()
	cluster := startCluster(t, 1)
	n := cluster.nodes["n1"]
	leader := cluster.leader(t, "")
	first, err := cluster.client.Write(t.Context(), leader, "b", "<1>")
	require.NoError(t, err)
	session, err := cluster.client.OpenSession(t.Context(), leader, time.Hour)
	require.NoError(t, err)
	written, err := session.Write(t.Context(), leader, "a", "2")
	require.NoError(t, err)
	_, err = session.CAS(t.Context(), leader, "a", "3", "4")
	require.Error(t, err)
	before, err := cluster.client.Status(t.Context(), leader)
	require.NoError(t, err)
	require.NoError(t, n.process.Process.Signal(syscall.SIGTERM))
	require.NoError(t, n.process.Wait())
	n.process = nil

	files := contents(t, n.data)
	var out bytes.Buffer
	require.NoError(t, dumpState(&out, n.data))
	require.Equal(t, files, contents(t, n.data))
	require.Contains(t, out.String(), `"<1>"`)
	lines := json.NewDecoder(&out)
	var table dumpedTable
	require.NoError(t, lines.Decode(&table))
	require.GreaterOrEqual(t, table.Applied, before.Applied)
	if table.Applied == before.Applied {
		require.Equal(t, before.StateHashHex, table.Hash)
	}
	require.Equal(t, 1, table.Sessions)
	cells := make([]api.KeyValue, 2)
	require.NoError(t, lines.Decode(&cells[0]))
	require.NoError(t, lines.Decode(&cells[1]))
	require.Equal(t, []api.KeyValue{{Key: "a", Value: "2", Revision: written.Revision},
		{Key: "b", Value: "<1>", Revision: first.Revision}}, cells)
	var open dumpedSession
	require.NoError(t, lines.Decode(&open))
	const still = time.Second // the log's clock may stall for this long
	require.Equal(t, uint64((time.Hour+still)/time.Millisecond), open.TTL)
	require.Equal(t, []dumpedAnswer{{2, "cas_mismatch", "2", written.Revision}}, open.Answers,
		"the first was acknowledged with the second")
	require.False(t, lines.More())

	require.Error(t, dumpState(&out, filepath.Join(t.TempDir(), "missing")))
}

// Catches an unreadable configuration in a dump. The entry stores it as JSON, and the dump must show it as JSON too.
func TestConfigurationInADump(t *testing.T) {
	line, err := describe(raft.Entry{Index: 4, Term: 2, Type: raft.EntryConfiguration,
		Data: []byte(`{"voters":["n1"],"newer":1}`)})
	require.NoError(t, err)
	got, err := json.Marshal(line)
	require.NoError(t, err)
	require.Equal(t,
		`{"index":4,"term":2,"type":"configuration","checksum":0,"configuration":{"voters":["n1"],"newer":1}}`, string(got))
	_, err = describe(raft.Entry{Index: 4, Type: raft.EntryConfiguration, Data: []byte(`{`)})
	require.ErrorContains(t, err, "entry 4")
}
