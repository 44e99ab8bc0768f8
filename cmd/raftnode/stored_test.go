//go:build unix

package main

import (
	_ "embed"
	"encoding/json"
	"io"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/internal/testing/stored"
)

// The fields of the status and the metrics on which dashboards and alerts rely.
var (
	//go:embed testdata/status.json
	publishedStatus []byte
	//go:embed testdata/metrics.txt
	publishedMetrics string
)

// startStored starts a node on data stored by an earlier release, at the host named in the stored configuration. It
// returns a function that sends HTTP requests to the node.
func startStored(t *testing.T, archive, host string) func(method, path, body string) string {
	dir := t.TempDir()
	require.NoError(t, stored.Unpack(archive, dir))
	n := newNode(t, "n1", host, "--peers", "n1="+host, "--join")
	n.data = filepath.Join(dir, "n1")
	n.arguments[3] = n.data
	n.start(t)
	t.Cleanup(n.kill)
	ask := func(method, path, body string) string {
		request, err := http.NewRequest(method, "http://"+host+":4100"+path, strings.NewReader(body))
		require.NoError(t, err)
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return err.Error()
		}
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		return string(text)
	}
	require.Eventually(t, func() bool { return strings.Contains(ask("GET", "/kv/k1", ""), `"v1"`) }, 20*time.Second,
		50*time.Millisecond, n.log(t))
	return ask
}

// Catches a release that loses data stored at feature level 2, or that loses a lock's session when the cluster moves to
// a later feature level.
func TestDataOfTheSecondLevel(t *testing.T) {
	t.Parallel()
	ask := startStored(t, "322cf55-store.tar.gz", "127.77.0.2")
	for path, want := range map[string]string{
		"/kv/last": `"revision":69`, "/kv/a": `"revision":67`, "/kv/k7": `"key_not_found"`, "/kv/lock": `"revision":65`,
		"/lists/masters": `"value":"me"`,
	} {
		require.Contains(t, ask("GET", path, ""), want, path)
	}
	require.Eventually(t, func() bool { return strings.Contains(ask("PUT", "/sessions", `{"sessions":[64]}`), `"ended":[]`) },
		20*time.Second, 50*time.Millisecond, "all members support the latest feature level")
	require.Contains(t, ask("DELETE", "/sessions/64", ""), `"session":64`)
	require.Contains(t, ask("GET", "/kv/lock", ""), `"key_not_found"`)
}

// Catches a release that loses data stored at feature level 3. Commit b89ad86 wrote the data, and was killed with a
// TouchAll entry and a write in its log after the last snapshot.
func TestDataOfTheThirdLevel(t *testing.T) {
	t.Parallel()
	request := startStored(t, "b89ad86-store.tar.gz", "127.77.0.3")
	for path, want := range map[string]string{
		"/kv/k20": `"value":"v20","revision":22`, "/kv/last": `"value":"after the snapshot","revision":27`,
		"/kv/k7": `"key_not_found"`, "/lists/masters": `"value":"me"`,
	} {
		require.Contains(t, request("GET", path, ""), want, path)
	}
	require.Contains(t, request("PUT", "/sessions", `{"sessions":[24]}`), `"ended":[]`)
}

// Catches a release that forgets which voter retires once a learner is promoted. The learner never started.
func TestDataWithARetiringVoter(t *testing.T) {
	t.Parallel()
	request := startStored(t, "4d5fa56-store.tar.gz", "127.77.0.4")
	require.Contains(t, request("GET", "/kv/last", ""), `"value":"after the snapshot","revision":5`)
	require.Contains(t, request("GET", "/raft/config", ""), `"learners":["n2"],"promote":["n2"],"retire":["n1"]`)
}

// Catches a release that loses data stored by an earlier release (keys, a session with its cached responses, a list),
// or that drops response fields or metrics that programs read.
func TestDataOfEarlierReleases(t *testing.T) {
	t.Parallel()
	ask := startStored(t, "488d3b0-store.tar.gz", "127.77.0.1")
	for path, want := range map[string]string{
		"/kv/k60": `"value":"v60","revision":61`, "/kv/last": `"value":"last"`, "/kv/a%2Fb%20c": `"revision":63`,
		"/kv/k7":         `"key_not_found"`,
		"/lists/masters": `"value":"me"`,
	} {
		require.Contains(t, ask("GET", path, ""), want, path)
	}
	again := ask("PUT", "/lists/masters", `{"value":"me","session":64,"sequence":1,"acked":0}`)
	require.Contains(t, again, `"index"`, "the session lives, and remembers what it answered")

	var then, now map[string]any
	require.NoError(t, json.Unmarshal(publishedStatus, &then))
	require.NoError(t, json.Unmarshal([]byte(ask("GET", "/raft/status", "")), &now))
	for field := range then {
		require.Contains(t, now, field)
	}
	require.NotContains(t, ask("POST", "/raft/snapshot", ""), "error")
	metrics := ask("GET", "/metrics", "")
	for line := range strings.SplitSeq(strings.TrimSpace(publishedMetrics), "\n") {
		require.True(t, strings.Contains(metrics, line), line)
	}
}
