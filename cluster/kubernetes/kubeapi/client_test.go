package kubeapi

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func serve(t *testing.T, handler http.Handler) *Client {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return New(func(ctx context.Context) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", server.Listener.Addr().String())
	}, nil)
}

func TestOnlyTemporaryErrorsAreRetried(t *testing.T) {
	for _, c := range []struct {
		code     int
		message  string
		attempts int32
	}{
		{http.StatusTooManyRequests, "Too many requests", 2},
		{http.StatusGatewayTimeout, "Timeout", 2},
		{http.StatusUnauthorized, "Unauthorized", 2},
		{http.StatusForbidden, "forbidden", 1},
		{http.StatusTooManyRequests, "Cannot evict pod as it would violate the pod's disruption budget.", 1},
	} {
		var attempts atomic.Int32
		client := serve(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if attempts.Add(1) == 1 {
				http.Error(w, fmt.Sprintf(`{"message":%q}`, c.message), c.code)
			}
		}))
		err := client.EvictPod(t.Context(), Pod{Name: "p", Namespace: "test"})
		require.Equal(t, c.attempts, attempts.Load(), c.message)
		if c.attempts == 1 {
			require.EqualError(t, err, c.message)
		} else {
			require.NoError(t, err)
		}
	}
}

func TestATruncatedRefusalIsRequestedAgain(t *testing.T) {
	var attempts atomic.Int32
	client := serve(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if attempts.Add(1) == 1 {
			w.Header().Set("Content-Length", "1000")
		}
		w.WriteHeader(http.StatusForbidden)
		fmt.Fprint(w, `{"message":"forbidden"}`)
	}))
	require.True(t, IsRejection(client.Get(t.Context(), "/version", nil)))
	require.EqualValues(t, 2, attempts.Load())
}

func TestAMirrorCatchesUpAfterItsWatchHasExpired(t *testing.T) {
	var lists atomic.Int32
	client := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch version := r.FormValue("resourceVersion"); {
		case version == "1":
			fmt.Fprint(w, `{"type":"ERROR","object":{"kind":"Status","status":"Failure","code":410}}`)
		case version == "2":
			fmt.Fprint(w, `{"type":"ADDED","object":{"metadata":{"uid":"watched"}}}`)
			w.(http.Flusher).Flush()
			<-r.Context().Done()
		case lists.Add(1) == 1:
			fmt.Fprint(w, `{"metadata":{"resourceVersion":"1"},"items":[{"metadata":{"uid":"old"}}]}`)
		default:
			fmt.Fprint(w, `{"metadata":{"resourceVersion":"2"},"items":[{"metadata":{"uid":"missed","resourceVersion":"2"}}]}`)
		}
	}))
	changed := make(chan string, 2)
	m, err := Watch(t.Context(), t.Context(), client, Path("test", "pods"), func(p Pod) { changed <- p.UID })
	require.NoError(t, err)
	require.Equal(t, []string{"missed", "watched"}, []string{<-changed, <-changed})
	_, exists := m.Get("old")
	require.False(t, exists)
}

func TestAMirrorSaysWhyItIsStale(t *testing.T) {
	var requests atomic.Int32
	client := serve(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1) == 1 || r.FormValue("watch") != "" {
			fmt.Fprint(w, "{}")
		} else {
			http.Error(w, `{"message":"Unauthorized"}`, http.StatusUnauthorized)
		}
	}))
	fmt.Fprintln(&client.output, "please log in")
	m, err := Watch[Pod](t.Context(), t.Context(), client, Path("test", "pods"), nil)
	require.NoError(t, err)
	require.Eventually(t, func() bool { _, err := m.Stale(); return err != nil }, time.Minute, 10*time.Millisecond)
	age, err := m.Stale()
	require.Positive(t, age)
	require.EqualError(t, err, "Unauthorized (kubectl's latest output: please log in)")
}

func TestKubectlsComplaintIsReportedAtOnce(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("the stand-in for kubectl is a shell script")
	}
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "kubectl"),
		[]byte("#!/bin/sh\necho \"error: no context $4\" >&2; exit 1\n"), 0o755))
	t.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH"))
	client := Open("staging")
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	require.EqualError(t, client.Get(ctx, "/version", nil), "kubectl proxy: error: no context --context=staging")
}

func TestMissingKubeconfigIsNamed(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("the stand-in for kubectl is a shell script")
	}
	dir := t.TempDir()
	config := filepath.Join(dir, "config")
	require.NoError(t, os.WriteFile(filepath.Join(dir, "kubectl"), []byte("#!/bin/sh\necho not set >&2; exit 1\n"), 0o755))
	t.Setenv("PATH", dir)
	t.Setenv("KUBECONFIG", config)
	t.Setenv("KUBERNETES_MASTER", "")
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	_, err := CurrentContext(t.Context())
	require.ErrorContains(t, err, config+" does not exist")

	require.NoError(t, os.WriteFile(config, nil, 0o600))
	_, err = CurrentContext(t.Context())
	require.ErrorContains(t, err, "not set")

	t.Setenv("KUBERNETES_SERVICE_HOST", "127.0.0.1")
	_, err = CurrentContext(t.Context())
	require.NoError(t, err, "a pod needs no kubeconfig")
}
