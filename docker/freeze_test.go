package docker

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"path"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/moby/client"
	"github.com/stretchr/testify/require"

	"coup/cluster/nodes"
)

// Catches a pause that is given up because the machine was busy, and a hopeless pause that is retried for a long time.
func TestFreezeRetries(t *testing.T) {
	for _, c := range []struct {
		name, refusal string
		asked         int
		paused        bool
	}{
		{"busy", "Cannot pause container x: OCI runtime pause failed: unable to freeze: unknown", 3, true},
		{"busy, with cgroup v2",
			"runc did not terminate successfully: timeout of 10s reached waiting for the cgroup to freeze", 3, true},
		{"not running", "Container x is not running", 1, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			asked := 0
			daemon := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if asked++; asked < 3 {
					http.Error(w, `{"message":"`+c.refusal+`"}`, http.StatusInternalServerError)
					return
				}
				w.WriteHeader(http.StatusNoContent)
			}))
			defer daemon.Close()
			engine, err := client.New(client.WithHost(strings.Replace(daemon.URL, "http:", "tcp:", 1)),
				client.WithAPIVersion("1.41"))
			require.NoError(t, err)
			err = freeze(t.Context(), engine, "x")
			require.Equal(t, c.paused, err == nil, err)
			require.Equal(t, c.asked, asked)
		})
	}
}

// Catches a container that froze too late and stays frozen because Docker believes it is running. This does not apply
// to one that has exited in the meantime.
func TestFreezeReportsTimeout(t *testing.T) {
	for running, stuck := range map[string]bool{"true": true, "false": false} {
		asked := 0
		daemon := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if path.Base(r.URL.Path) == "json" {
				_, _ = w.Write([]byte(`{"State":{"Running":` + running + `}}`))
				return
			}
			refusal := "timeout of 10s reached waiting for the cgroup to freeze"
			if asked++; asked > 1 {
				refusal = "OCI runtime pause failed: container not running"
			}
			http.Error(w, `{"message":"`+refusal+`"}`, http.StatusInternalServerError)
		}))
		defer daemon.Close()
		engine, err := client.New(client.WithHost(strings.Replace(daemon.URL, "http:", "tcp:", 1)),
			client.WithAPIVersion("1.41"))
		require.NoError(t, err)
		err = freeze(t.Context(), engine, "x")
		require.ErrorContains(t, err, "container not running")
		require.Equal(t, stuck, errors.Is(err, nodes.ErrFrozen))
		require.Equal(t, 2, asked)
	}
}

// Catches a pause of an exiting leader that counts as an unproven fault, because the node still seemed to be running.
func TestFailedPauseWaitsForTheExit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		engine, err := client.New(client.WithAPIVersion("1.41"),
			client.WithHTTPClient(&http.Client{Transport: refusingDaemon{}}))
		require.NoError(t, err)
		b := &instance{engine: engine, id: "x", life: &execution{ended: make(chan struct{})}}
		require.ErrorContains(t, b.Pause(t.Context()), "not running", "the wait is bounded")
		time.AfterFunc(time.Second, func() { close(b.life.ended) })
		require.Error(t, b.Pause(t.Context()))
		require.True(t, b.over())
	})
}

type refusingDaemon struct{}

func (refusingDaemon) RoundTrip(*http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	http.Error(w, "OCI runtime pause failed: container not running", http.StatusInternalServerError)
	return w.Result(), nil
}
