package docker

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"

	"coup/internal/secret"
)

// Catches a secret that only a pulled image or a base image has.
func TestTheSecretsOfAContainerAreKnown(t *testing.T) {
	daemon := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		reply(w, http.StatusOK, container.InspectResponse{Config: &container.Config{Env: []string{"API_TOKEN=made-up-1"},
			Entrypoint: []string{"kv", "--requirepass"}, Cmd: []string{"made-up-2"}}})
	}))
	defer daemon.Close()
	c, err := client.New(client.WithHost("tcp://" + daemon.Listener.Addr().String()))
	require.NoError(t, err)
	_, err = inspect(t.Context(), c, "node")
	require.NoError(t, err)
	require.Equal(t, "* *", secret.Replace("made-up-1 made-up-2", "*"))
}
