//go:build unix

package main

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches a node that listens on more interfaces than it was asked to.
func TestANodeListensWhereItAdvertises(t *testing.T) {
	for line, want := range map[string][4]string{
		"--peers n1=127.0.0.1":                             {"127.0.0.1:4100", "127.0.0.1:4200", "127.0.0.1:4300"},
		"--peers n1=localhost --listen-http :1 --pprof :2": {"localhost:1", "localhost:4200", "localhost:4300", "127.0.0.1:2"},
		"--peers n1=[::1]":                                 {"[::1]:4100", "[::1]:4200", "[::1]:4300"},
		"--peers n2=h --advertise me --insecure":           {"me:4100", "me:4200", "me:4300"},
		"--peers n1=h --insecure --listen-bus 0.0.0.0:2":   {"h:4100", "0.0.0.0:2", "h:4300"},
	} {
		s, err := parseExactly("--id n1 --data d " + line)
		require.NoError(t, err, line)
		require.Equal(t, want, [4]string{s.listenHTTP, s.listenBus, s.listenGossip, s.pprof}, line)
	}
}

func TestAnUnprotectedNodeStaysOnLoopback(t *testing.T) {
	for _, line := range []string{"", "--advertise h", "--advertise 192.0.2.1", "--listen-http 0.0.0.0:1",
		"--listen-bus [::]:1", "--listen-gossip 192.0.2.1:1", "--pprof 0.0.0.0:1"} {
		_, err := parseExactly("--id n1 --peers n1=127.0.0.1 --data d " + line)
		if line == "" {
			require.NoError(t, err)
			continue
		}
		require.ErrorContains(t, err, "--secure or --insecure is required", line)
	}
}

// Catches fault routes that another machine can use, even at a node that is insecure.
func TestFaultRoutesServeOnlyThisMachine(t *testing.T) {
	for _, c := range []struct {
		flags, client string
		want          int
	}{
		{"", "127.0.0.1:9", http.StatusOK},
		{"", "192.0.2.1:9", http.StatusOK},
		{"", "192.0.2.2:9", http.StatusForbidden},
		{"--unsafe-remote-faults", "192.0.2.2:9", http.StatusOK},
	} {
		s, err := parse("--id n1 --peers n1=192.0.2.1 --data d --log-level error --unsafe-fault-seams " + c.flags)
		require.NoError(t, err)
		_, faults := failpointsOf(s)
		local := &net.TCPAddr{IP: net.ParseIP("192.0.2.1"), Port: 4100}
		ctx := context.WithValue(t.Context(), http.LocalAddrContextKey, local)
		request := httptest.NewRequestWithContext(ctx, http.MethodGet, "/faults", nil)
		request.RemoteAddr = c.client
		response := httptest.NewRecorder()
		faults.handler.ServeHTTP(response, request)
		require.Equal(t, c.want, response.Code, c)
	}
}
