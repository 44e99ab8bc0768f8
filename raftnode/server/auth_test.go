package server

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/raftnode/access"
	"coup/raftnode/api"
	"coup/raftnode/api/apipb"
	"coup/raftnode/fsm"
	"coup/raftnode/raft"
)

// Catches a node that accepts plain HTTP although it requires client certificates, or that accepts cross-site requests
// from web pages.
func TestDoors(t *testing.T) {
	site := map[string]string{"Origin": "http://page.example", "Sec-Fetch-Site": "cross-site",
		"Content-Type": "text/plain"}
	for _, c := range []struct {
		name         string
		tls, secure  bool
		method, path string
		header       map[string]string
		want         int
	}{
		{"a write", false, false, "PUT", "/kv/k", nil, 200},
		{"as curl sends it", false, false, "PUT", "/kv/k",
			map[string]string{"Content-Type": "application/x-www-form-urlencoded"}, 200},
		{"a page's order", false, false, "POST", "/raft/step-down", site, 403},
		{"a page's order without a body's type", false, false, "POST", "/raft/step-down",
			map[string]string{"Origin": "http://page.example"}, 403},
		{"a text", false, false, "PUT", "/kv/k", map[string]string{"Content-Type": "text/plain"}, 415},
		{"a write in the clear", true, false, "PUT", "/kv/k", nil, 403},
		{"a read in the clear", true, false, "GET", "/kv/k", nil, 403},
		{"the status in the clear", true, false, "GET", "/raft/status", nil, 200},
		{"the status of a closed node", true, true, "GET", "/raft/status", nil, 403},
		{"the health of a closed node", true, true, "GET", "/healthz", nil, 200},
	} {
		t.Run(c.name, func(t *testing.T) {
			s, _ := serving(t, &scripted{decide: func(fsm.Command) outcome { return outcome{result: answered} }},
				func(o *Options) {
					if o.Secure = c.secure; c.tls {
						o.ClientTLS = &tls.Config{}
					}
				})
			r := httptest.NewRequest(c.method, c.path, strings.NewReader(`{"value":"v"}`))
			for name, value := range c.header {
				r.Header.Set(name, value)
			}
			w := httptest.NewRecorder()
			s.Handler().ServeHTTP(w, r)
			require.Equal(t, c.want, w.Code, "%s", w.Body)
		})
	}
}

// Catches a web page that can read or write by pointing its own host name at the node (DNS rebinding).
func TestPagesUnderAnotherNameAreRefused(t *testing.T) {
	s, _ := serving(t, &scripted{decide: func(fsm.Command) outcome { return outcome{result: answered} }},
		func(o *Options) {
			o.Named = func(host string) bool { return host == "n1:4100" }
		})
	for _, c := range []struct {
		method, path, host string
		want               int
	}{
		{"PUT", "/kv/k", "page.example:4100", 403}, {"GET", "/kv/k", "page.example:4100", 403},
		{"GET", "/raft/status", "page.example:4100", 403},
		{"POST", "/raft/members", "page.example:4100", 403}, {"GET", "/healthz", "balancer:4100", 200},
		{"PUT", "/kv/k", "n1:4100", 200},
	} {
		r := httptest.NewRequest(c.method, c.path, strings.NewReader(`{"value":"v"}`))
		r.Host = c.host
		r.Header.Set("Origin", "http://"+c.host)
		w := httptest.NewRecorder()
		s.Handler().ServeHTTP(w, r)
		require.Equal(t, c.want, w.Code, "%v: %s", c, w.Body)
	}
}

// Catches clients whose connections use up the file descriptors that the store needs, or lock out all other clients.
func TestConnectionsAreBounded(t *testing.T) {
	under, over := make(chan struct{}, 2), make(chan struct{})
	r := &scripted{decide: func(fsm.Command) outcome { return outcome{result: answered} }}
	s, _ := serving(t, r, func(o *Options) { o.MaxConnections = 2 })
	inner := s.http.Handler
	s.http.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/busy" {
			under <- struct{}{}
			<-over
		}
		inner.ServeHTTP(w, r)
	})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	go s.Serve(l)
	t.Cleanup(func() { s.Shutdown(t.Context()) })
	dial := func() net.Conn {
		c, err := net.Dial("tcp", l.Addr().String())
		require.NoError(t, err)
		t.Cleanup(func() { c.Close() })
		require.NoError(t, c.SetDeadline(time.Now().Add(20*time.Second)))
		return c
	}
	ask := func(c net.Conn, path string) (int, error) {
		if _, err := io.WriteString(c, "GET "+path+" HTTP/1.1\r\nHost: localhost\r\n\r\n"); err != nil {
			return 0, err
		}
		answer, err := http.ReadResponse(bufio.NewReader(c), nil)
		if err != nil {
			return 0, err
		}
		_, err = io.Copy(io.Discard, answer.Body)
		return answer.StatusCode, err
	}
	var open []net.Conn
	for range 4 { // each leaves its connection open
		open = append(open, dial())
		status, err := ask(open[len(open)-1], "/healthz")
		require.NoError(t, err)
		require.Equal(t, 200, status)
		require.Eventually(t, func() bool { // the response arrives before the server is done with the request
			s.connections.mu.Lock()
			defer s.connections.mu.Unlock()
			for c := range s.connections.all {
				if !c.idle.Load() {
					return false
				}
			}
			return true
		}, 20*time.Second, time.Millisecond)
	}
	_, err = ask(open[0], "/healthz")
	require.Error(t, err, "it gave way")
	for _, c := range open[2:] {
		_, err := io.WriteString(c, "GET /busy HTTP/1.1\r\nHost: localhost\r\n\r\n")
		require.NoError(t, err)
		<-under
	}
	spare := dial()
	status, err := ask(spare, "/healthz")
	require.NoError(t, err)
	require.Equal(t, 200, status, "health checks pass while all connections are in use")
	_, err = ask(spare, "/healthz")
	require.Error(t, err, "a spare connection carries one request")
	status, err = ask(dial(), "/kv/k")
	require.NoError(t, err)
	require.Equal(t, 503, status)
	close(over)
	for _, c := range open[2:] {
		_, err := http.ReadResponse(bufio.NewReader(c), nil)
		require.NoError(t, err, "who is served is not cut off")
	}
}

// Catches a client that may do more than its role allows, over HTTP or gRPC, and a token that is accepted without TLS.
func TestRolesOfClients(t *testing.T) {
	file := filepath.Join(t.TempDir(), "access.toml")
	require.NoError(t,
		os.WriteFile(file,
			[]byte("[names]\nops = \"admin\"\n[tokens]\nreader-reader-reader = \"read\"\nwriter-writer-writer = \"write\"\n"),
			0o600))
	roles, err := access.Open(file, slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	r := &scripted{
		decide: func(fsm.Command) outcome { return outcome{result: answered} },
		begin:  func(*scripted) error { return &raft.NotLeaderError{} },
	}
	s, _ := serving(t, r, func(o *Options) {
		o.ClientTLS, o.Access, o.Secure = &tls.Config{}, roles, true
	})
	node := &x509.Certificate{DNSNames: []string{"n2"}}
	ops := &x509.Certificate{DNSNames: []string{"ops"}}
	for _, c := range []struct {
		name        string
		token       string
		certificate *x509.Certificate
		may         []string
	}{
		{"nobody", "", nil, []string{"GET /healthz"}},
		{"another node", "", node, []string{"GET /healthz", "GET /raft/status"}},
		{"a reader", "reader-reader-reader", nil, []string{"GET /healthz", "GET /raft/status", "GET /kv/k"}},
		{"a writer", "writer-writer-writer", node, []string{"GET /healthz", "GET /raft/status", "GET /kv/k", "PUT /kv/k"}},
		{"an operator", "", ops, []string{"GET /healthz", "GET /raft/status", "GET /kv/k", "PUT /kv/k",
			"POST /raft/step-down"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			secured := &tls.ConnectionState{}
			if c.certificate != nil {
				secured.PeerCertificates = []*x509.Certificate{c.certificate}
				secured.VerifiedChains = [][]*x509.Certificate{secured.PeerCertificates}
			}
			var may []string
			for _, what := range []string{"GET /healthz", "GET /raft/status", "GET /kv/k", "PUT /kv/k", "POST /raft/step-down"} {
				method, path, _ := strings.Cut(what, " ")
				r := httptest.NewRequest(method, path, strings.NewReader(`{"value":"v"}`))
				r.Header.Set("Authorization", "Bearer "+c.token)
				r.TLS = secured
				w := httptest.NewRecorder()
				if s.Handler().ServeHTTP(w, r); w.Code != 403 {
					may = append(may, what)
				}
				r.TLS = nil
				w = httptest.NewRecorder()
				s.Handler().ServeHTTP(w, r)
				require.Equal(t, path != "/healthz", w.Code == 403, "in the clear")
			}
			require.Equal(t, c.may, may)

			e := newExchange(s)
			e.shown = newShown([]string{"Bearer " + c.token}, secured)
			e.submitFrame([]apipb.Request{{Id: 1, Op: apipb.Op_READ, Key: "k"}, {Id: 2, Op: apipb.Op_WRITE, Key: "k", Value: "v"}})
			e.mu.Lock()
			defer e.mu.Unlock()
			refused := 0
			for _, a := range e.unsent {
				if a.refusal != nil && a.refusal.Type == api.Forbidden {
					refused++
				}
			}
			allowed := 0
			for _, what := range c.may {
				if strings.HasSuffix(what, "/kv/k") {
					allowed++
				}
			}
			require.Equal(t, 2-allowed, refused)
		})
	}
}
