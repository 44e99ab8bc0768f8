package etcd

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/systems"
)

// A status request makes a removed member panic, which would be reported as a crash.
func TestRemovedMemberGetsNoStatusRequest(t *testing.T) {
	var statusRequests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/debug/vars":
			fmt.Fprint(w, `{"raft.status":{"id":"ffee","term":2,"raftState":"StateFollower","commit":9,"applied":8}}`)
		case "/v3/cluster/member/list":
			fmt.Fprint(w, `{"members":[{"ID":"65518","name":"n1"}]}`)
		case "/v3/maintenance/status":
			statusRequests.Add(1)
			fallthrough
		default:
			fmt.Fprint(w, `{}`)
		}
	}))
	defer server.Close()
	defer removalSent.Delete("ffee")
	nodes := []cluster.Node{{ID: "n1", ClientURL: server.URL}}
	connection, err := System{}.Connect(systems.Settings{}, func() []cluster.Node { return nodes })
	require.NoError(t, err)
	defer connection.Close()
	require.Empty(t, connection.Observe(t.Context(), nodes[0]).Error)

	admin := System{}.Administer(nodes)
	defer admin.Close()
	require.NoError(t, admin.Remove(t.Context(), "n1", "n1"))
	require.EqualValues(t, 8, connection.Observe(t.Context(), nodes[0]).Applied)
	require.EqualValues(t, 1, statusRequests.Load())
}

// A follower repeats a forwarded promotion, so its rejection does not show that the promotion had no effect.
func TestARejectedPromotionHasAnUnknownOutcome(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v3/cluster/member/list" {
			fmt.Fprint(w, `{"members":[{"ID":"7","name":"n1"}]}`)
			return
		}
		http.Error(w, `{"code":9,"message":"can only promote a learner member"}`, http.StatusBadRequest)
	}))
	defer server.Close()
	admin := System{}.Administer([]cluster.Node{{ID: "n1", ClientURL: server.URL}}).(cluster.Reconfigurer)
	defer admin.Close()
	err := admin.Promote(t.Context(), "n1", "n1")
	require.ErrorContains(t, err, "only promote a learner")
	require.NotErrorAs(t, err, new(*cluster.RefusedError))
	require.ErrorAs(t, admin.Promote(t.Context(), "n1", "n2"), new(*cluster.RefusedError), "it was never sent")
	require.ErrorAs(t, admin.Add(t.Context(), "n1", cluster.Node{ID: "n2"}), new(*cluster.RefusedError))
}

func TestAChangeReachesALeaderWithoutAQuorum(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if strings.Contains(string(body), `"linearizable":false`) {
			fmt.Fprint(w, `{"members":[{"ID":"7","name":"n1"}]}`)
			return
		}
		http.Error(w, `{"code":14,"message":"timeout of `+r.URL.Path+`"}`, http.StatusServiceUnavailable)
	}))
	defer server.Close()
	admin := System{}.Administer([]cluster.Node{{ID: "n1", ClientURL: server.URL}})
	defer admin.Close()
	require.ErrorContains(t, admin.Add(t.Context(), "n1", cluster.Node{ID: "n2"}), "member/add")
	require.ErrorContains(t, admin.Remove(t.Context(), "n1", "n2"), "member/list", "a stale view acknowledges nothing")
}
