package raftnode

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/systems"
)

// oneNode is a cluster with a single node at a URL.
type oneNode struct {
	cluster.Cluster
	url string
}

func (c oneNode) Nodes() []cluster.Node { return []cluster.Node{{ID: "n1", ClientURL: c.url}} }

// A run that uses gRPC keeps using it, even after a status query over HTTP. Catches a run that tests a different API
// than it reports.
func TestRequestsUseTheChosenAPI(t *testing.T) {
	var byHTTP atomic.Int64
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Path, "/kv/") {
			byHTTP.Add(1)
		}
		io.WriteString(w, `{"id":"n1","key":"k","node":"n1"}`)
	}))
	defer node.Close()
	cluster := oneNode{url: node.URL}
	for api, want := range map[string]int64{HTTP: 2, GRPC: 0} {
		byHTTP.Store(0)
		n, err := System{}.Connect(systems.Settings{API: api}, cluster.Nodes)
		require.NoError(t, err)
		defer n.Close()
		for range 2 {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			_, err = n.(*connection).client.Read(ctx, "n1", "k")
			cancel()
			require.Equal(t, api == HTTP, err == nil, "%v", err)
			require.Empty(t, n.Observe(t.Context(), cluster.Nodes()[0]).Error)
		}
		require.Equal(t, want, byHTTP.Load(), api)
	}
}
