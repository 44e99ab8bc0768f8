package kubeapi

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/net/websocket"
)

// execServer returns an API server with what `kubectl exec` needs. Its pod has the commands "echo" and "false".
func execServer(t *testing.T) *httptest.Server {
	mux := http.NewServeMux()
	for path, body := range map[string]string{
		"/api":  `{"kind":"APIVersions","versions":["v1"]}`,
		"/apis": `{"kind":"APIGroupList","apiVersion":"v1"}`,
		"/api/v1": `{"kind":"APIResourceList","groupVersion":"v1",
			"resources":[{"name":"pods","singularName":"pod","namespaced":true,"kind":"Pod"}]}`,
		"/api/v1/namespaces/test": `{"kind":"Namespace","apiVersion":"v1"}`,
		"/api/v1/namespaces/test/pods/p": `{"kind":"Pod","apiVersion":"v1","metadata":{"name":"p","namespace":"test"},
			"spec":{"ephemeralContainers":[{"name":"c"}]}}`,
		"/api/v1/namespaces/test/pods/gone": `{"kind":"Status","apiVersion":"v1","status":"Failure","code":404,
			"reason":"NotFound","message":"pods \"gone\" not found"}`,
	} {
		mux.HandleFunc(path, func(w http.ResponseWriter, _ *http.Request) {
			if w.Header().Set("Content-Type", "application/json"); strings.HasSuffix(path, "gone") {
				w.WriteHeader(http.StatusNotFound)
			}
			fmt.Fprint(w, body)
		})
	}
	mux.Handle("/api/v1/namespaces/test/pods/p/exec", websocket.Server{Handler: func(ws *websocket.Conn) {
		defer ws.Close()
		// kubectl discards output until it has set up its streams, which the first input shows.
		var message []byte
		if websocket.Message.Receive(ws, &message) != nil {
			return
		}
		if ws.Request().FormValue("command") == "false" {
			_ = websocket.Message.Send(ws, []byte("\x02complaint\n"))
			_ = websocket.Message.Send(ws, []byte("\x03"+`{"status":"Failure","reason":"NonZeroExitCode",
				"details":{"causes":[{"reason":"ExitCode","message":"3"}]}}`))
			return
		}
		_ = websocket.Message.Send(ws, append([]byte("\x01"), message[1:]...))
		_ = websocket.Message.Send(ws, []byte("\x03"+`{"status":"Success"}`))
	}})
	server := httptest.NewTLSServer(mux)
	t.Cleanup(server.Close)
	return server
}

// The kubeconfig names a server that serves nothing. Only the proxy leads to the real one.
func TestRequestsAndExecWorkThroughAProxy(t *testing.T) {
	if _, err := exec.LookPath("kubectl"); err != nil {
		t.Skip("kubectl is not installed")
	}
	t.Run("proxy-url", func(t *testing.T) { throughProxy(t, false) })
	t.Run("HTTPS_PROXY", func(t *testing.T) { throughProxy(t, true) })
}

func throughProxy(t *testing.T, inEnvironment bool) {
	api, decoy := execServer(t), httptest.NewTLSServer(http.NotFoundHandler())
	defer decoy.Close()
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		near, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			return
		}
		defer near.Close()
		if far, err := net.Dial("tcp", api.Listener.Addr().String()); err == nil {
			fmt.Fprint(near, "HTTP/1.1 200 OK\r\n\r\n")
			go func() { _, _ = io.Copy(far, near); _ = far.Close() }()
			_, _ = io.Copy(near, far)
		}
	}))
	defer proxy.Close()
	server, proxyURL := decoy.URL, proxy.URL
	if inEnvironment { // the variable does not apply to 127.0.0.1, but to this other name of the machine
		server, proxyURL = strings.Replace(server, "127.0.0.1", "0.0.0.0", 1), ""
		t.Setenv("HTTPS_PROXY", proxy.URL)
		t.Setenv("NO_PROXY", "other.invalid")
	}
	config := filepath.Join(t.TempDir(), "config")
	require.NoError(t, os.WriteFile(config, fmt.Appendf(nil, `{"apiVersion":"v1","kind":"Config",
		"users":[{"name":"u","user":{"token":"t"}}],
		"contexts":[{"name":"proxied","context":{"cluster":"c","user":"u"}}],
		"clusters":[{"name":"c","cluster":{"server":%q,"insecure-skip-tls-verify":true,"proxy-url":%q}}]}`,
		server, proxyURL), 0o600))
	t.Setenv("KUBECONFIG", config)
	t.Setenv("KUBECACHEDIR", t.TempDir())
	client := Open("proxied")
	defer client.Close()
	run := func(pod, command string) (string, error) {
		p, err := client.Exec(Pod{Name: pod, Namespace: "test"}, "c", []string{command}, true)
		require.NoError(t, err)
		defer p.Close()
		_, _ = io.WriteString(p, "hello")
		output, err := io.ReadAll(p)
		return string(output), err
	}

	var pod Pod
	require.NoError(t, client.Get(t.Context(), Path("test", "pods", "p"), &pod))
	require.Equal(t, "p", pod.Name)
	_, err := run("p", "false")
	require.Equal(t, &ExitError{"command terminated with exit code 3", "complaint\n"}, err)
	_, err = run("gone", "echo")
	require.True(t, IsContainerGone(err), "%v", err)
	output, err := run("p", "echo")
	require.NoError(t, err)
	require.Equal(t, "hello", output)
}

func TestKubectlsErrorsAreClassified(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("the stand-in for kubectl is a shell script")
	}
	dir := t.TempDir()
	script := "#!/bin/sh\nfor last; do :; done\necho \"$last\" >&2\nexit 1\n"
	require.NoError(t, os.WriteFile(filepath.Join(dir, "kubectl"), []byte(script), 0o755))
	t.Setenv("PATH", dir)
	for stderr, want := range map[string]struct{ gone, temporary bool }{
		`Error from server (NotFound): pods "p" not found`:                                {true, false},
		`Error from server (Forbidden): pods "p" is forbidden`:                            {false, false},
		"error: cannot exec into a container in a completed pod; current phase is Failed": {true, true},
		"Unable to connect to the server: EOF":                                            {false, true},
	} {
		p, err := execWithKubectl("test", Pod{}, "c", []string{stderr}, false)
		require.NoError(t, err)
		_, err = io.ReadAll(p)
		require.Equal(t, want.gone, IsContainerGone(err), stderr)
		require.Equal(t, want.temporary, IsTemporary(err), stderr)
		require.NoError(t, p.Close())
	}
}
