package web

import (
	"bufio"
	"compress/gzip"
	"context"
	"encoding/base64"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/cluster/nodelog"
	"coup/internal/results/failurerecord"
	"coup/internal/results/rundir"
)

const hostile = `</td><script>alert(1)</script>`

// directory returns a results directory with a failed run whose names contain markup, and a run in progress.
func directory(t *testing.T) (results string, underWay *rundir.Run) {
	results = t.TempDir()
	failed := filepath.Join(results, "runs", "run", "20261220T010203Z")
	require.NoError(t, os.MkdirAll(filepath.Join(failed, "nodes", "n1"), 0o755))
	for name, text := range map[string]string{
		"run.json": `{"schema":1,"environment":"sim","seed":7,"options":{"system":"` + strings.ReplaceAll(hostile,
			`"`, `'`) + `","faults":["split"]}}`,
		"verdict.json": `{"schema":1,"verdict":"violation","reasons":[{"text":"` + hostile +
			`"}],"stats":{"invoked":12}}`,
		"report.html":       "the report",
		"nodes/n1/node.log": "<script>log</script>",
	} {
		require.NoError(t, os.WriteFile(filepath.Join(failed, name), []byte(text), 0o644))
	}
	require.NoError(t, os.WriteFile(filepath.Join(results, "secret"), []byte("secret"), 0o644))
	require.NoError(t, os.Symlink(filepath.Join(results, "secret"), filepath.Join(failed, "link")))
	underWay, err := rundir.Create(filepath.Join(results, "runs"), rundir.Info{Name: "verify", Started: time.Now()})
	require.NoError(t, err)
	t.Cleanup(func() { _ = underWay.Close() })
	return results, underWay
}

func get(t *testing.T, server http.Handler, path string, change ...func(*http.Request)) *httptest.ResponseRecorder {
	t.Helper()
	r := httptest.NewRequest(http.MethodGet, path, nil)
	r.Host = "127.0.0.1:8420"
	for _, c := range change {
		c(r)
	}
	w := httptest.NewRecorder()
	server.ServeHTTP(w, r)
	return w
}

// Catches text from a run that becomes markup, and a page without its links.
func TestTheListShowsTextAsText(t *testing.T) {
	results, _ := directory(t)
	server, err := New(results, "")
	require.NoError(t, err)
	page := get(t, server, "/").Body.String()
	require.NotContains(t, page, "<script>alert")
	require.Contains(t, page, "&lt;script&gt;alert(1)")
	require.Contains(t, page, `href="runs/run/20261220T010203Z/report.html"`)
	require.Contains(t, page, `href="live/verify/`)
	require.NoError(t, WriteIndex(results))
	index, err := os.ReadFile(filepath.Join(results, "index.html"))
	require.NoError(t, err)
	require.Contains(t, string(index), `href="runs/run/20261220T010203Z/report.html"`)
	require.NotContains(t, string(index), `"live/`, "there is no server to ask")
	compared := get(t, server, "/compare?a=20261220T010203Z&b=20261220T010203Z").Body.String()
	require.NotContains(t, compared, "<script>alert")
	require.Contains(t, compared, "violation")
}

// Catches a path or link that escapes the directory, a log that a browser renders as HTML, a request that modifies
// data, and a host name through which another site could send requests.
func TestNothingElseIsServed(t *testing.T) {
	results, _ := directory(t)
	server, err := New(results, "runs.example")
	require.NoError(t, err)
	const run = "/runs/run/20261220T010203Z/"
	require.Equal(t, "the report", get(t, server, run+"report.html").Body.String())
	log := get(t, server, run+"nodes/n1/node.log")
	require.Equal(t, "text/plain; charset=utf-8", log.Header().Get("Content-Type"))
	require.Equal(t, "nosniff", log.Header().Get("X-Content-Type-Options"))
	for _, path := range []string{run + "link", "/runs/../secret", "/runs/%2e%2e/secret",
		"/runs/run/..%2f..%2f..%2fsecret", "/secret", "/runs/none/", "/live/run/..", "/live/..%2f/x/events"} {
		answer := get(t, server, path)
		require.NotContains(t, answer.Body.String(), "secret\n", path)
		require.NotEqual(t, http.StatusOK, answer.Code, path)
	}
	require.Equal(t, http.StatusMethodNotAllowed,
		get(t, server, "/", func(r *http.Request) { r.Method = http.MethodPost }).Code)
	for host, code := range map[string]int{
		"localhost:8420": 200, "[::1]:8420": 200, "runs.example": 200, "evil.example:8420": 421,
		"127.0.0.1.evil.example": 421,
	} {
		require.Equal(t, code, get(t, server, "/", func(r *http.Request) { r.Host = host }).Code, host)
	}

	// Behind a reverse proxy that strips a prefix, every link and redirect must stay below that prefix.
	links := regexp.MustCompile(`(?:href=|action=|location = )"([^":]*)"`)
	for _, path := range []string{"/", "/compare?a=20261220T010203Z&b=20261220T010203Z", run, strings.TrimSuffix(run, "/"),
		"/live/run/20261220T010203Z"} {
		response := get(t, server, path)
		base, err := url.Parse("/coup" + path)
		require.NoError(t, err)
		if response.Code == http.StatusFound {
			target, err := base.Parse(response.Header().Get("Location"))
			require.NoError(t, err)
			require.Equal(t, "/coup"+run+"report.html", target.Path, path)
			continue
		}
		require.Equal(t, http.StatusOK, response.Code, path)
		for _, link := range links.FindAllStringSubmatch(response.Body.String(), -1) {
			target, err := base.Parse(link[1])
			require.NoError(t, err)
			require.True(t, strings.HasPrefix(target.Path, "/coup/"), "%s links to %s", path, link[1])
		}
	}
}

// Catches a browser that gets no updates for a run in progress, or keeps listening after the run has ended.
func TestARunIsShownLive(t *testing.T) {
	results, run := directory(t)
	handler, err := New(results, "")
	require.NoError(t, err)
	server := httptest.NewServer(handler)
	defer server.Close()
	require.NoError(t, rundir.WriteJSON(filepath.Join(run.Dir(), rundir.FileLive), map[string]any{"rate": 12.5}))
	name, err := filepath.Rel(filepath.Join(results, "runs"), run.Dir())
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, server.URL+"/live/"+filepath.ToSlash(name)+"/events",
		nil)
	require.NoError(t, err)
	answer, err := http.DefaultClient.Do(request)
	require.NoError(t, err)
	defer answer.Body.Close()
	lines := bufio.NewScanner(answer.Body)
	require.True(t, lines.Scan())
	require.Equal(t, `data: {  "rate": 12.5}`, lines.Text())
	require.NoError(t, run.Close())
	ended := false
	for lines.Scan() {
		ended = ended || lines.Text() == "event: end"
	}
	require.True(t, ended)
}

// Catches an index that loses a failure with its pruned run, and evidence that cannot be opened.
func TestTheIndexShowsTheRecordOfFailures(t *testing.T) {
	results, evidence := t.TempDir(), failurerecord.DirEvidence+"/01234567-89ab"
	require.NoError(t, errors.Join(os.MkdirAll(filepath.Join(results, evidence), 0o755),
		os.WriteFile(filepath.Join(results, evidence, "report.html"), []byte("the evidence"), 0o644),
		os.WriteFile(filepath.Join(results, failurerecord.File), []byte(`{"format":2,"failures":[{"id":"01234567",
			"samples":[{"signature":"outage"}],"reproducer":{"dir":"01234567-89ab"}}]}`), 0o644)))
	handler, err := New(results, "")
	require.NoError(t, err)
	for path, want := range map[string]string{"": `href="` + evidence + `/report.html"`,
		evidence + "/report.html": "the evidence", evidence + "/missing": "not found"} {
		response := httptest.NewRecorder()
		handler.ServeHTTP(response, httptest.NewRequest(http.MethodGet, "http://localhost/"+path, nil))
		require.Contains(t, response.Body.String(), want)
	}
}

// Catches a soak's live page that stays on its first window, or lacks the logs, which are outside the windows.
func TestTheLivePageOfASoakShowsItsLatestWindow(t *testing.T) {
	results := t.TempDir()
	soak := filepath.Join(results, "runs", "soak", "20261220T010203Z")
	for i, node := range []string{"n7", "n8"} {
		started := time.Now().Add(time.Duration(i-2) * time.Minute)
		window, err := rundir.Create(soak, rundir.Info{Name: "windows", Started: started})
		require.NoError(t, err)
		t.Cleanup(func() { _ = window.Close() })
		require.NoError(t, window.Observation(record.Observation{Time: time.Second, Node: node, Role: "leader"}))
		require.NoError(t, window.Flush())
	}
	require.NoError(t, os.WriteFile(filepath.Join(soak, rundir.FileWindows), nil, 0o644))
	require.NoError(t, nodelog.Append(filepath.Join(soak, "nodes", "n8"), "node.log", 1, "a new line\n"))
	server, err := New(results, "")
	require.NoError(t, err)
	page := get(t, server, "/live/soak/20261220T010203Z/timeline").Body.String()
	require.Contains(t, page, ">n8<")
	require.NotContains(t, page, ">n7<")

	packed := regexp.MustCompile(`id="trace">([^<=]*)`).FindStringSubmatch(page)[1]
	unpacked, err := gzip.NewReader(base64.NewDecoder(base64.RawURLEncoding, strings.NewReader(packed)))
	require.NoError(t, err)
	trace, err := io.ReadAll(unpacked)
	require.NoError(t, err)
	require.Contains(t, string(trace), "a new line")
}
