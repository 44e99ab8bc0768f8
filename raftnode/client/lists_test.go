package client_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"coup/raftnode/api"
	"coup/raftnode/client"
	"coup/raftnode/fsm"
	"coup/raftnode/raft"
	"coup/raftnode/replica"
)

// List and watch requests work over every transport, even for a name that needs escaping, and errors keep their type.
func TestListsByEveryWay(t *testing.T) {
	byEveryWay(t, func(t *testing.T, scheme string) {
		n, c := one(t, scheme, nil)
		n.mu.Lock()
		n.list = fsm.List{Items: []fsm.Item{{List: "a/b ?ü", Value: "v", Index: 4}}, Changed: 7, Latest: 7}
		n.decide = always(answered, nil)
		n.mu.Unlock()
		want := api.List{List: "a/b ?ü", Items: []api.Item{{Value: "v", Index: 4}}, Changed: 7, Index: 8, Term: 3, Node: "n1"}
		got, err := c.List(t.Context(), "n1", "a/b ?ü")
		require.NoError(t, err)
		require.Equal(t, want, got)
		got, err = c.Watch(t.Context(), "n1", "a/b ?ü", 6)
		require.NoError(t, err)
		require.Equal(t, want, got)

		n.mu.Lock()
		n.decide = always(replica.Result{}, &raft.NotLeaderError{Term: 4})
		n.mu.Unlock()
		var refused *client.Error
		_, err = c.List(t.Context(), "n1", "masters")
		require.ErrorAs(t, err, &refused)
		require.Equal(t, api.NotLeader, refused.Type)
		_, err = c.Watch(t.Context(), "n1", "..", 0)
		require.ErrorAs(t, err, &refused)
		require.Equal(t, api.BadRequest, refused.Type)
	})
}
