package endpoints

import (
	"context"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/history"
	"coup/systems"
	"coup/workload"
)

const (
	testNamespace = "coup_0123456789ab"
	testKey       = testNamespace + "-1"
)

// A store is an HTTP server that remembers which keys were written.
type store struct {
	*httptest.Server
	mu       sync.Mutex
	keys     map[string]bool
	redirect string
}

func newStore(t *testing.T, address string, secure bool) *store {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		t.Skip("this machine has no second loopback address:", err)
	}
	s := &store{keys: map[string]bool{"theirs": true}}
	s.Server = &httptest.Server{Listener: listener, Config: &http.Server{Handler: s, ErrorLog: log.New(io.Discard, "", 0)}}
	if secure {
		s.StartTLS()
	} else {
		s.Start()
	}
	t.Cleanup(s.Close)
	return s
}

func (s *store) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch action, key, _ := strings.Cut(r.URL.Path[1:], "/"); {
	case s.redirect != "":
		http.Redirect(w, r, s.redirect+r.URL.Path, http.StatusTemporaryRedirect)
	case action == "put":
		s.keys[key] = true
	case action == "remove":
		maps.DeleteFunc(s.keys, func(k string, _ bool) bool { return strings.HasPrefix(k, key) })
	}
}

func (s *store) has() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.keys))
}

// redirectingClient uses a library that follows redirects, and leaks its password into an error.
const redirectingClient = `import urllib.request
import coup

class Store:
    def __init__(self, host, port): self.url = f"http://{host}:{port}"
    def close(self): pass
    def read(self, key): raise coup.Refused("login: " + coup.request["endpoint"]["password"])
    def write(self, key, value): urllib.request.urlopen(f"{self.url}/put/{key}").close()
    def clean_up(self, prefix): urllib.request.urlopen(f"{self.url}/remove/{prefix}").close()
    def cas(self, key, old, new): return {"node": "elsewhere:1"}

coup.serve(Store)
`

// plainClient knows nothing about endpoints.
const plainClient = `import coup

class Store(coup.Connection):
    def write(self, key, value):
        self.send(f"GET /put/{key} HTTP/1.0\r\n\r\n".encode())
        self.line()
    def read(self, key): pass

coup.serve(Store)
`

// A rig is a started cluster and one client.
type rig struct {
	t       *testing.T
	cluster cluster.Cluster
	client  workload.Client
}

func startWithProgram(t *testing.T, e *Environment, program string) rig {
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("python3 is not installed")
	}
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	e.SystemFile = writeFile(t, "s.toml", fmt.Sprintf("client = [\"python3\", %q]", writeFile(t, "client.py", program)))
	s, err := e.ownSystem()
	require.NoError(t, err)
	options := cluster.Options{Software: s, KeyPrefix: testNamespace + "-"}
	c, err := Start(t.Context(), options)
	require.NoError(t, err)
	connection, err := s.Connect(systems.Settings{Cluster: options}, c.Nodes)
	require.NoError(t, err)
	t.Cleanup(connection.Close)
	t.Cleanup(c.(*Cluster).stop)
	return rig{t, c, connection.Client()}
}

func (r rig) do(f history.F, node string, value history.Value) history.Event {
	ctx, cancel := context.WithTimeout(r.t.Context(), time.Minute)
	defer cancel()
	return r.client.Do(ctx, workload.Op{F: f, Key: testKey, Value: value, Node: node})
}

// Catches a client that stays at a host's former address, and a failed lookup that takes a working one away.
func TestClientsFollowDNS(t *testing.T) {
	first := newStore(t, "127.0.0.1:0", false)
	_, port, _ := net.SplitHostPort(first.Listener.Addr().String())
	second := newStore(t, "127.0.0.2:"+port, false)
	var answer atomic.Value
	answer.Store([]string{"127.0.0.3", "127.0.0.1"}) // nothing listens at the first
	r := startWithProgram(t, &Environment{Writers: []string{"http://db.test:" + port},
		Resolve: func(context.Context, string) ([]string, error) { return answer.Load().([]string), nil }}, redirectingClient)
	require.Equal(t, history.OK, r.do(history.Write, "n1", history.Int(1)).Type)
	require.Equal(t, []string{testKey, "theirs"}, first.has())

	target := r.cluster.(*Cluster).system.targets[0]
	for _, same := range [][]string{nil, {"127.0.0.2", "127.0.0.1"}} {
		answer.Store(same)
		_ = target.refresh(t.Context())
		require.Equal(t, "127.0.0.1:"+port, target.address())
	}
	answer.Store([]string{"127.0.0.2"})
	require.Eventually(t, func() bool { return r.cluster.Nodes()[0].ClientURL == second.URL }, time.Minute,
		time.Millisecond)
	require.Equal(t, history.OK, r.do(history.Write, "n1", history.Int(1)).Type)
	require.Equal(t, []string{testKey, "theirs"}, second.has())
}

// Catches a request that reaches a server that nobody named, a change at a reader, and a password in the history.
func TestClientProgramsStayAtTheEndpoints(t *testing.T) {
	writer, reader := newStore(t, "127.0.0.1:0", false), newStore(t, "127.0.0.1:0", false)
	other := newStore(t, "127.0.0.1:0", false)
	t.Setenv(PasswordVariable, "hunter2")
	r := startWithProgram(t, &Environment{Writers: []string{writer.URL}, Readers: []string{reader.URL}}, redirectingClient)
	require.Contains(t, strings.Join(r.cluster.(*Cluster).system.Warnings(), " "), "following a redirect")
	require.Equal(t, "login: [redacted]", r.do(history.Read, "n2", nil).Error)
	require.Equal(t, history.Fail, r.do(history.Write, "n2", history.Int(1)).Type)
	require.Equal(t, []string{"theirs"}, reader.has())

	writer.mu.Lock()
	writer.redirect = other.URL
	writer.mu.Unlock()
	require.Contains(t, r.do(history.Write, "n1", history.Int(1)).Error, "is not among the endpoints")
	require.Equal(t, []string{"theirs"}, other.has())

	require.NoError(t, r.client.(workload.Fallible).Failure())
	r.do(history.CAS, "n1", history.Pair{1, 2})
	require.ErrorContains(t, r.client.(workload.Fallible).Failure(), `"elsewhere:1", which is not among the endpoints`)
}

// Catches a certificate that is accepted for another name or from an unknown authority.
func TestClientProgramsUseTLS(t *testing.T) {
	s := newStore(t, "127.0.0.1:0", true)
	_, port, _ := net.SplitHostPort(s.Listener.Addr().String())
	ca := writeFile(t, "ca.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})))
	// The certificate of a test server is for example.com.
	r := startWithProgram(t, &Environment{Writers: []string{"https://example.com:" + port + "?sslrootcert=" + ca,
		"https://db.test:" + port + "?sslrootcert=" + ca, "https://example.com:" + port},
		Resolve: func(context.Context, string) ([]string, error) { return []string{"127.0.0.1"}, nil }},
		plainClient)
	require.Equal(t, history.OK, r.do(history.Write, "n1", history.Int(1)).Type)
	require.Contains(t, r.do(history.Write, "n2", history.Int(1)).Error, "Hostname mismatch")
	require.Contains(t, r.do(history.Write, "n3", history.Int(1)).Error, "CERTIFICATE_VERIFY_FAILED")
}

// Catches the removal of somebody else's keys, of those of a live run, and of those at another server.
func TestOnlyLeftoversAreRemoved(t *testing.T) {
	s, elsewhere := newStore(t, "127.0.0.1:0", false), newStore(t, "127.0.0.1:0", false)
	e := &Environment{Writers: []string{s.URL}}
	r := startWithProgram(t, e, redirectingClient)
	r.do(history.Write, "n1", history.Int(1))
	removed, err := e.Clean(t.Context(), false, false)
	require.NoError(t, err)
	require.Empty(t, removed, "its run is alive")

	dir, err := claimsDir()
	require.NoError(t, err)
	self, err := cluster.Self()
	require.NoError(t, err)
	self.Started++
	dead := fmt.Sprintf(`{"schema": 1, "owner": %q, "writers": [%q]}`, self, s.URL)
	for _, name := range []string{testNamespace, "theirs"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name+".json"), []byte(dead), 0o600))
	}
	other := Environment{Writers: []string{elsewhere.URL}, SystemFile: e.SystemFile}
	removed, err = other.Clean(t.Context(), false, true)
	require.NoError(t, err)
	require.Empty(t, removed)
	for _, dryRun := range []bool{true, false} {
		require.Equal(t, []string{testKey, "theirs"}, s.has())
		removed, err = e.Clean(t.Context(), dryRun, false)
		require.NoError(t, err)
		require.Equal(t, []string{testNamespace + " at " + s.URL}, removed)
	}
	require.Equal(t, []string{"theirs"}, s.has())
	require.NoFileExists(t, filepath.Join(dir, testNamespace+".json"))

	r.do(history.Write, "n1", history.Int(1))
	require.NoError(t, r.cluster.Close(t.Context()))
	require.Equal(t, []string{"theirs"}, s.has())
	require.Error(t, (&Environment{Leftover: "public"}).CheckLeftover())
}
