package faults_test

import (
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/internal/results/rundir"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/raftnode/actionlog"
	"coup/raftnode/raft"
)

// Catches a leader-churn fault that never makes logs conflict. The nodes' action logs must show several terms with a
// leader, a new leader with entries of an earlier term that it did not know to be committed, and a node that discarded
// such entries.
func TestLogsDivergeInNamespaces(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	inNamespaces(t, "../../../cmd/raftnode", cluster.Options{Run: "churn", Nodes: 3, Dir: dir, LoseUnsynced: true,
		ActionLog: true}, func(c cluster.Cluster) {
		reported(t, c)
		nodes, names := reach(t, c)
		stop := load(t, nodes, slices.Concat(names, names, names))
		defer stop()
		fault, err := catalogue.Parse("leader-churn")
		require.NoError(t, err)
		installed, out := fault[0].Install(t.Context(), c, asked{client: nodes, nodes: names}, rand.New(rand.NewPCG(7, 7)))
		require.Equal(t, nemesis.ResultInstalled, out.Result, out.Reason)
		churn := installed.(nemesis.Periodic)
		var p parted
		for begun := time.Now(); (p.led < 5 || p.inherited == 0 || p.truncated == 0) && time.Since(begun) < 2*time.Minute; {
			for range 50 {
				require.Positive(t, churn.Rest())
				<-time.After(churn.Rest())
				churn.Act(t.Context())
			}
			p = partings(t, dir)
		}
		healed := installed.Heal(t.Context())
		require.Equal(t, nemesis.ResultHealed, healed.Result, healed.Reason)
		stop()
		t.Logf("%+v after %d changes", p, healed.Changes)
		require.GreaterOrEqual(t, p.led, 5)
		require.Positive(t, p.inherited)
		require.Positive(t, p.truncated)
		requireWrite(t, c, "k", "healed")
		require.Empty(t, c.(cluster.ExitReporter).Unexpected())
	})
}

// parted counts terms with a leader, leaders that had uncommitted entries of earlier terms, and
// truncations of logs.
type parted struct{ led, inherited, truncated int }

// partings reads these counts from the action logs.
func partings(t *testing.T, dir string) (p parted) {
	paths, err := filepath.Glob(filepath.Join(dir, "nodes", "*", "actions.ndjson"))
	require.NoError(t, err)
	for _, path := range paths {
		actions, _, err := rundir.ReadLines[actionlog.Action](path)
		require.NoError(t, err)
		var last, commit uint64
		role := ""
		for _, a := range actions {
			switch a.Kind {
			case actionlog.Append:
				last = a.Entries[len(a.Entries)-1].Last
			case actionlog.Truncate:
				p.truncated++
				last = a.Index
			case actionlog.Install:
				last, commit = a.Index, a.Index
			case actionlog.Commit:
				commit = a.Index
			case actionlog.Role:
				if a.Role == raft.Leader.String() && role != a.Role {
					p.led++
					if last > commit {
						p.inherited++
					}
				}
				role = a.Role
			}
		}
	}
	return p
}
