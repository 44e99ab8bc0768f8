package etcd

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/cluster"
	"coup/systems"
)

// Catches a leader without its term, and a vote that is treated as final although a crash could undo it. A vote is
// certain only once the member has applied an entry that was committed after it reported the vote.
func TestObserve(t *testing.T) {
	raft := ""
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/debug") {
			_, _ = fmt.Fprintf(w, `{"cmdline": [], "raft.status": %s}`, raft)
			return
		}
		_, _ = io.WriteString(w, `{"header":{"member_id":"171","raft_term":"3"},"raftIndex":"9","raftAppliedIndex":"9"}`)
	}))
	defer server.Close()
	node := cluster.Node{ID: "n1", ClientURL: server.URL}
	connection, err := System{}.Connect(systems.Settings{}, func() []cluster.Node { return []cluster.Node{node} })
	require.NoError(t, err)
	defer connection.Close()
	message := func(term, commit, applied int) record.Observation {
		raft = fmt.Sprintf(
			`{"id":"ab","term":%d,"vote":"ab","commit":%d,"lead":"ab","raftState":"StateLeader","applied":%d,"progress":{}}`,
			term, commit, applied)
		return connection.Observe(t.Context(), node)
	}
	want := record.Observation{Node: "n1", Role: "leader", Leader: "n1", Term: 4, Vote: "n1", Unsaved: true, Commit: 9,
		Applied: 9}
	require.Equal(t, want, message(4, 9, 8))
	require.True(t, message(4, 10, 9).Unsaved, "this was committed before")
	require.False(t, message(4, 10, 10).Unsaved)
	require.True(t, message(5, 10, 10).Unsaved)
	require.False(t, message(5, 11, 11).Unsaved)
	raft = "null"
	require.NotEmpty(t, connection.Observe(t.Context(), node).Error)
	require.True(t, message(5, 11, 11).Unsaved, "it may have crashed meanwhile")
}
