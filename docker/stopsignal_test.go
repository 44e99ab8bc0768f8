package docker

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/cluster/nodes"
)

// Catches a hung shutdown that is reported because the image expects another signal than SIGTERM.
func TestTheStopSignalOfAnImageIsTheDefault(t *testing.T) {
	for _, c := range []struct{ image, system, want string }{
		{"", "", "TERM"}, {"SIGINT", "", "INT"}, {"3", "", "QUIT"}, {"SIGWINCH", "", "WINCH"}, {"SIGINT", "TERM", "TERM"},
	} {
		daemon := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			reply(w, http.StatusOK, map[string]any{"Config": map[string]string{"StopSignal": c.image}})
		}))
		t.Cleanup(daemon.Close)
		engine, err := client.New(client.WithHost("tcp://" + daemon.Listener.Addr().String()))
		require.NoError(t, err)
		n := &node{engine: engine, id: "c1", stop: cluster.Stop{Signal: c.system},
			cluster: &containers{Cluster: nodes.DryRun[*node]("docker", 1, imageSoftware{image: "shop"})}}
		require.NoError(t, n.adoptStopSignal(t.Context()))
		signal, _ := n.stop.SignalToSend()
		require.Equal(t, c.want, signal, c)
	}
}
