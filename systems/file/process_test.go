package file

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/history"
	"coup/workload"
)

func pythonLauncher(t *testing.T, source string) *launcher {
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("no python3")
	}
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "client.py"), []byte(source), 0o644))
	return &launcher{command: []string{"python3", "client.py"}, dir: dir, shares: true}
}

func mustLaunch(t *testing.T, l *launcher) *program {
	p, err := l.launch()
	require.NoError(t, err)
	t.Cleanup(p.end)
	return p
}

// readKey returns the value of a successful read as text. The stores of these tests do not connect.
func readKey(t *testing.T, p *program, key string) string {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	a, err := p.roundTrip(ctx, request{Op: history.Read, Key: key, URL: "http://127.0.0.1:1", Timeout: 60})
	assert.NoError(t, err)
	var text string
	assert.NoError(t, json.Unmarshal(a.Value, &text), a.Error)
	return text
}

const threadedStore = `import coup, threading
gate, together = threading.Event(), threading.Barrier(3)
class Store:
    def __init__(self, host, port): self.keys = []
    def read(self, key):
        if key == "hang": gate.wait()
        if key == "release": gate.set()
        if key == "raise": raise KeyError("a bug of the client")
        if key.startswith("meet"): together.wait()
        self.keys.append(coup.request["key"])
        return " ".join(self.keys)
coup.serve(Store, concurrent=True)
`

// Catches requests that wait for each other, and clients that share a connection or see each other's request.
func TestClientsOfOneProcessAreIndependent(t *testing.T) {
	l := pythonLauncher(t, threadedStore)
	var running sync.WaitGroup
	for i := range 3 {
		p, key := mustLaunch(t, l), fmt.Sprint("meet", i)
		require.Same(t, l.shared, p.clientProcess)
		running.Go(func() {
			readKey(t, p, key)
			assert.Equal(t, key+" next", readKey(t, p, "next"))
		})
	}
	running.Wait()
	require.Equal(t, 3, l.shared.opened)
}

func TestAHungClientIsReplacedWithoutDisturbingTheOthers(t *testing.T) {
	l := pythonLauncher(t, threadedStore)
	hung, other := mustLaunch(t, l), mustLaunch(t, l)
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	_, err := hung.roundTrip(ctx, request{Op: history.Read, Key: "hang", URL: "http://127.0.0.1:1"})
	require.ErrorIs(t, err, errLate)
	require.Equal(t, "a", readKey(t, other, "a"))
	hung.end()
	replacement := mustLaunch(t, l)
	require.NotSame(t, other.clientProcess, replacement.clientProcess, "hung threads must not pile up")
	require.Equal(t, "a release", readKey(t, other, "release"))
	require.Equal(t, "a release b", readKey(t, other, "b"), "the late response goes to nobody")
	other.end()
	require.NotNil(t, other.command.ProcessState, "the process ends with its last client")
}

func TestAProcessThatStopsReadingBlocksNoClient(t *testing.T) {
	p := mustLaunch(t, &launcher{dir: t.TempDir(), shares: true,
		command: []string{"sh", "-c", `read a; echo '{"result":"ok","concurrent":true}'; sleep 600`}})
	ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
	defer cancel()
	_, err := p.roundTrip(ctx, request{Op: history.Write, Value: strings.Repeat("x", 1<<20)})
	require.ErrorIs(t, err, errLate)
}

func TestAnExceptionOnAClientsThreadIsReported(t *testing.T) {
	p := mustLaunch(t, pythonLauncher(t, threadedStore))
	_, err := p.roundTrip(t.Context(), request{Op: history.Read, Key: "raise", URL: "http://127.0.0.1:1"})
	require.ErrorContains(t, err, "exited without a response")
	p.end()
	require.Contains(t, p.stderrSuffix(), "a bug of the client")
}

func TestAResponseForAnotherClientIsAnError(t *testing.T) {
	for response, want := range map[string]string{
		`{"result":"ok"}`:            "without the field client",
		`{"result":"ok","client":3}`: "without the field client",
		`{"result":"ok","client":2}`: "client 2, which had no open request",
	} {
		l := &launcher{dir: t.TempDir(), shares: true, command: []string{"sh", "-c",
			`read a; echo '{"result":"ok","concurrent":true}'; read a; echo '` + response + `'; read a`}}
		p, _ := mustLaunch(t, l), mustLaunch(t, l)
		_, err := p.roundTrip(t.Context(), request{Op: history.Read})
		require.ErrorContains(t, err, want)
	}
}

func TestOnlyAConcurrentProgramSharesItsProcess(t *testing.T) {
	l := pythonLauncher(t, strings.Replace(threadedStore, ", concurrent=True", "", 1))
	a, b := mustLaunch(t, l), mustLaunch(t, l)
	require.NotSame(t, a.clientProcess, b.clientProcess)
	require.Equal(t, "k", readKey(t, a, "k"))
}

func TestHTTPOfThePythonKit(t *testing.T) {
	var mu sync.Mutex
	var paths []string
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		paths = append(paths, r.URL.Path[1:])
		mu.Unlock()
		body, _ := io.ReadAll(r.Body)
		raw := map[string]string{"/cut": "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\nabc", "/other": "-ERR unknown\r\n",
			"/old": "HTTP/1.0 200 OK\r\n\r\nto the end"}
		switch text, is := raw[r.URL.Path]; {
		case is:
			connection, _, _ := http.NewResponseController(w).Hijack()
			_, _ = io.WriteString(connection, text)
			connection.Close()
		case r.URL.Path == "/chunks":
			fmt.Fprint(w, "a\r\n")
			_ = http.NewResponseController(w).Flush()
			fmt.Fprint(w, strings.Repeat("B", 20000))
		case r.URL.Path == "/empty":
			w.WriteHeader(http.StatusEarlyHints)
			w.WriteHeader(http.StatusNoContent)
		default:
			w.Header().Set("Connection", r.URL.Path[1:])
			w.WriteHeader(http.StatusConflict)
			_, _ = w.Write(body)
		}
	}))
	defer server.Close()
	p := mustLaunch(t, pythonLauncher(t, `import coup
class Store(coup.HTTP):
    def read(self, key):
        status, body = self.request("POST", "/" + key, b"Echo")
        return f"{status} {body.decode()}"
coup.serve(Store)
`))
	var sent []string
	for _, c := range [][2]string{{"keep-alive", `"409 Echo"`}, {"chunks", `"200 a\r\n` + strings.Repeat("B", 20000) + `"`},
		{"empty", `"204 "`}, {"close", `"409 Echo"`}, {"old", `"200 to the end"`}, {"cut", "ConnectionError: closed"},
		{"other", `ConnectionError: wrong protocol: b'-ERR unknown\r\n'`}, {"keep-alive", `"409 Echo"`}} {
		a, err := p.roundTrip(t.Context(), request{Op: history.Read, Key: c[0], URL: server.URL, Timeout: 60})
		require.NoError(t, err)
		require.Equal(t, c[1], string(a.Value)+a.Error)
		sent = append(sent, c[0])
	}
	mu.Lock()
	defer mu.Unlock()
	require.Equal(t, sent, paths, "each request is sent once")
}

// Catches a program that keeps its connection when asked for a new one, or that then reconnects for every request.
func TestEachProgramReconnectsOnce(t *testing.T) {
	from := pythonLauncher(t, `import coup, itertools
numbers = itertools.count(1)
class Store:
    def __init__(self, host, port): self.number = next(numbers)
    def read(self, key): return self.number
    def close(self): pass
coup.serve(Store, concurrent=True)`)
	nodes := []cluster.Node{{ID: "n1", ClientURL: "http://127.0.0.1:1"}}
	c, err := newConnection(from, 2, func() []cluster.Node { return nodes })
	require.NoError(t, err)
	defer c.Close()
	for _, want := range [][]history.Int{{1, 2, 1, 2}, {3, 4, 3, 4}} {
		for _, number := range want {
			done := c.Client().Do(t.Context(), workload.Op{F: history.Read, Key: "k1", Node: "n1"})
			require.Equal(t, number, done.Value, done.Error)
		}
		c.Reconnect()
	}
}
