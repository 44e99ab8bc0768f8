package docker

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/cluster/nodes"
)

// Catches a node that counts as started before its image's health check passes, and a failed health check that is
// reported without a reason.
func TestImageHealthCheck(t *testing.T) {
	states := make(chan string, 3)
	daemon := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		select {
		case state := <-states:
			_, _ = w.Write([]byte(`{"State":{"Running":true,"Health":{"Status":"` + state +
				`","Log":[{"Output":"no disk yet\n"}]}}}`))
		case <-r.Context().Done():
		}
	}))
	defer daemon.Close()
	engine, err := client.New(client.WithHost(strings.Replace(daemon.URL, "http:", "tcp:", 1)),
		client.WithAPIVersion("1.41"))
	require.NoError(t, err)
	c := &containers{Cluster: nodes.New[*node]("docker", cluster.Options{Software: imageSoftware{image: "shop"}})}
	n := &node{engine: engine, id: "c1", cluster: c}

	states <- "starting"
	states <- "unhealthy"
	states <- "healthy"
	require.NoError(t, n.healthy(t.Context()))
	require.Empty(t, states)

	states <- "starting"
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	require.EqualError(t, n.healthy(ctx), "its image's health check reports starting after 0s: no disk yet")
}
