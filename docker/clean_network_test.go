package docker

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"
)

// Catches a cleanup that fails because the daemon has miscounted endpoints, and one that overlooks a real endpoint.
func TestOnlyAnEmptyNetworkMayRemain(t *testing.T) {
	for endpoints, fails := range map[string]bool{`{}`: false, `{"c":{"Name":"n1"}}`: true} {
		daemon := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch path := r.URL.Path; {
			case r.Method == http.MethodDelete:
				http.Error(w, "network run has active endpoints", http.StatusForbidden)
			case strings.HasSuffix(path, "/containers/json"):
				fmt.Fprint(w, `[]`)
			case strings.HasSuffix(path, "/networks"):
				fmt.Fprint(w, `[{"Id":"1","Name":"run"}]`)
			default:
				fmt.Fprintf(w, `{"Containers":%s}`, endpoints)
			}
		}))
		t.Cleanup(daemon.Close)
		c, err := client.New(client.WithHost("tcp://" + daemon.Listener.Addr().String()))
		require.NoError(t, err)
		on := Environment{Library: viaDockertest}
		removed, err := on.remove(t.Context(), c, false, func(map[string]string) bool { return true })
		require.Empty(t, removed)
		require.Equal(t, fails, err != nil, "%s: %v", endpoints, err)
	}
}
