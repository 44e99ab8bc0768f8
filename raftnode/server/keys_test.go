package server

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"coup/raftnode/access"
	"coup/raftnode/api"
	"coup/raftnode/api/apipb"
	"coup/raftnode/fsm"
	"coup/raftnode/raft"
	"coup/raftnode/replica"
	"coup/raftnode/store"
)

// lonely is a single-node cluster.
type lonely struct {
	t      *testing.T
	url    string
	server *Server
	token  string // the client's token, sent as if over TLS; empty for a plaintext client
}

func newLonely(t *testing.T) lonely { return newLonelyFor(t, nil, "") }

// newLonelyFor returns a node with access control, and a client that uses token.
func newLonelyFor(t *testing.T, rights *access.File, token string) lonely {
	return newLonelyAt(t, fsm.LatestLevel, rights, token)
}

// newLonelyAt is like newLonelyFor, but the state starts at the given feature level.
func newLonelyAt(t *testing.T, level uint64, rights *access.File, token string) lonely {
	m := NewMetrics()
	s := New(Options{ID: "n1", Loop: NewLoop(m), Metrics: m, Access: rights})
	r, err := replica.New(replica.Config{
		ID: "n1", Voters: []raft.NodeID{"n1"}, Store: store.NewMemory(), Seed: 1,
		Raft: raft.Config{ElectionTicks: 2, HeartbeatTicks: 1},
		Tick: 10 * time.Millisecond, FirstLevel: level,
	})
	require.NoError(t, err)
	ticks, stop := Every(10 * time.Millisecond)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- s.loop.Run(ctx, r, ticks) }()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	served := make(chan error, 1)
	go func() { served <- s.Serve(l) }()
	t.Cleanup(func() {
		enough, end := context.WithTimeout(context.Background(), time.Second)
		defer end()
		s.Shutdown(enough)
		require.NoError(t, <-served)
		cancel()
		require.NoError(t, <-ended)
		stop()
	})
	n := lonely{t, "http://" + l.Addr().String(), s, token}
	require.Eventually(t, func() bool {
		status, _ := n.sendRequest("GET /kv/any", "")
		return status == http.StatusNotFound
	}, 10*time.Second, 5*time.Millisecond)
	return n
}

func (n lonely) sendRequest(request, body string) (status int, answer string) {
	method, path, _ := strings.Cut(request, " ")
	if n.token != "" {
		r, w := httptest.NewRequest(method, path, strings.NewReader(body)), httptest.NewRecorder()
		r.Header.Set("Authorization", "Bearer "+n.token)
		r.TLS = &tls.ConnectionState{}
		n.server.Handler().ServeHTTP(w, r)
		return w.Code, w.Body.String()
	}
	r, err := http.NewRequest(method, n.url+path, strings.NewReader(body))
	require.NoError(n.t, err)
	r.Header.Set("Content-Type", "application/json")
	back, err := http.DefaultClient.Do(r)
	require.NoError(n.t, err)
	defer back.Body.Close()
	content, err := io.ReadAll(back.Body)
	require.NoError(n.t, err)
	return back.StatusCode, string(content)
}

// mustSucceed sends a request that must succeed, and returns the decoded response.
func mustSucceed[T any](n lonely, request, body string) (answer T) {
	status, content := n.sendRequest(request, body)
	require.Equal(n.t, http.StatusOK, status, "%s %s: %s", request, body, content)
	require.NoError(n.t, json.Unmarshal([]byte(content), &answer))
	return answer
}

func (n lonely) refused(request, body string) api.Error {
	status, content := n.sendRequest(request, body)
	require.NotEqual(n.t, http.StatusOK, status, "%s %s: %s", request, body, content)
	var e api.ErrorReply
	require.NoError(n.t, json.Unmarshal([]byte(content), &e))
	require.True(n.t, e.Error.Definite)
	return e.Error
}

func TestConditionalWrites(t *testing.T) {
	n := newLonely(t)
	first := mustSucceed[api.Answer](n, "PUT /kv/k", `{"value":"1","if_revision":0}`)
	require.Equal(t, "1", first.Value)
	there := n.refused("PUT /kv/k", `{"value":"2","if_revision":0}`)
	require.Equal(t, api.CASMismatch, there.Type)
	require.Equal(t, "1", *there.Value)
	require.Equal(t, first.Revision, there.Revision)
	second := mustSucceed[api.Answer](n, "PUT /kv/k", fmt.Sprintf(`{"value":"2","if_revision":%d}`, first.Revision))
	require.Equal(t, api.CASMismatch, n.refused("DELETE /kv/k", fmt.Sprintf(`{"if_revision":%d}`, first.Revision)).Type)
	require.Empty(t, mustSucceed[api.Answer](n, "DELETE /kv/k", fmt.Sprintf(`{"if_revision":%d}`, second.Revision)).Value)
	require.Equal(t, api.KeyNotFound,
		n.refused("PUT /kv/k", fmt.Sprintf(`{"value":"3","if_revision":%d}`, second.Revision)).Type)
	require.Equal(t, api.KeyNotFound, n.refused("DELETE /kv/k", `{"if_revision":0}`).Type)
	require.Equal(t, api.BadRequest,
		n.refused("PUT /lists/l", `{"value":"3","if_revision":0,"session":1,"sequence":1,"acked":0}`).Type)
}

func TestTransactionsByHTTP(t *testing.T) {
	n := newLonely(t)
	done := mustSucceed[api.TransactionAnswer](n, "POST /txn",
		`{"if":[{"key":"a","exists":false}],"then":[{"put":"a","value":""},{"put":"b/1","value":"x"},{"put":"b/2","value":"y"},{"get":"a"},{"get":"c"}]}`)
	empty := ""
	require.True(t, done.Succeeded)
	require.Equal(t, []api.OperationResult{
		{Key: "a", Revision: done.Revision}, {Key: "b/1", Revision: done.Revision}, {Key: "b/2", Revision: done.Revision},
		{Key: "a", Revision: done.Revision, Value: &empty}, {Key: "c"},
	}, done.Results)
	other := mustSucceed[api.TransactionAnswer](n, "POST /txn",
		`{"if":[{"key":"a","exists":false}],"else":[{"delete":"a"},{"delete":"a"},{"delete_prefix":"b/","limit":1}]}`)
	require.False(t, other.Succeeded)
	require.Equal(t, []api.OperationResult{{Key: "a", Deleted: 1}, {Key: "a"}, {Deleted: 1, More: true}}, other.Results)
	require.Equal(t, []api.OperationResult{{Deleted: 1}},
		mustSucceed[api.TransactionAnswer](n, "DELETE /kv?prefix=b/", "").Results)

	id := mustSucceed[api.SessionAnswer](n, "POST /sessions", `{"ttl_ms":60000}`).Session
	again := fmt.Sprintf(`{"then":[{"put":"c","value":"1"}],"session":%d,"sequence":1,"acked":0}`, id)
	once := mustSucceed[api.TransactionAnswer](n, "POST /txn", again)
	mustSucceed[api.Answer](n, "PUT /kv/c", `{"value":"2"}`)
	twice := mustSucceed[api.TransactionAnswer](n, "POST /txn", again)
	require.True(t, twice.Repeated)
	require.Equal(t, once.Revision, twice.Revision)
	require.Equal(t, "2", mustSucceed[api.Answer](n, "GET /kv/c", "").Value)

	for body, kind := range map[string]api.ErrorType{
		`{"if":[{"key":"a"}]}`:                                               api.BadRequest,
		`{"if":[{"key":"","exists":true}]}`:                                  api.BadRequest,
		`{"if":[{"key":"a","exists":true,"revision":1}]}`:                    api.BadRequest,
		`{"then":[{}]}`:                                                      api.BadRequest,
		`{"then":[{"put":"a"}]}`:                                             api.BadRequest,
		`{"then":[{"get":"a","value":"x"}]}`:                                 api.BadRequest,
		`{"then":[{"get":"a","delete":"x"}]}`:                                api.BadRequest,
		`{"then":[{"delete_prefix":""}]}`:                                    api.BadRequest,
		`{"then":[{"delete":"a","limit":1}]}`:                                api.BadRequest,
		`{"then":[{"delete_prefix":"a","limit":100000}]}`:                    api.TooLarge,
		`{"then":[{"put":"a","value":"x","lives_with":1}]}`:                  api.NoSession,
		`{"then":[` + strings.Repeat(`{"get":"a"},`, 1024) + `{"get":"a"}]}`: api.TooLarge,
		`{"then":[{"get":"` + strings.Repeat("k", 513) + `"}]}`:              api.TooLarge,
	} {
		require.Equal(t, kind, n.refused("POST /txn", body).Type, "%.100s", body)
	}
}

func TestKeysByHTTP(t *testing.T) {
	n := newLonely(t)
	for i := range 5 {
		mustSucceed[api.Answer](n, fmt.Sprintf("PUT /kv/a/%d", i), `{"value":"<old>"}`)
	}
	first := mustSucceed[api.KeyList](n, "GET /kv?prefix=a/&limit=2", "")
	require.True(t, first.More)
	mustSucceed[api.Answer](n, "PUT /kv/a%2F3", `{"value":"new"}`)
	second := mustSucceed[api.KeyList](n, fmt.Sprintf("GET /kv?listing=%d&after=%s", first.Listing, first.Keys[1].Key), "")
	require.False(t, second.More)
	require.Equal(t, first.Revision, second.Revision)
	require.Len(t, second.Keys, 3)
	require.Equal(t, "<old>", second.Keys[1].Value)

	changes := mustSucceed[api.Changes](n, fmt.Sprintf("GET /watch?prefix=a/&after=%d", first.Revision), "")
	require.Equal(t, []api.KeyChange{{Key: "a/3", Value: "new", Revision: changes.Revision}}, changes.Changes)
	later := make(chan api.Changes)
	go func() {
		later <- mustSucceed[api.Changes](n, fmt.Sprintf("GET /watch?key=a/3&after=%d", changes.Revision), "")
	}()
	mustSucceed[api.Answer](n, "DELETE /kv/a/3", "")
	got := <-later
	require.Equal(t, []api.KeyChange{{Key: "a/3", Deleted: true, Revision: got.Revision}}, got.Changes)

	require.Len(t, mustSucceed[api.KeyList](n, "GET /kv?from=a/1&to=a/4&consistency=stale", "").Keys, 2)
	require.Equal(t, api.Compacted, n.refused("GET /kv?listing=1&after=a", "").Type)
	for _, path := range []string{
		"GET /kv?limit=0", "GET /kv?limit=x", "GET /kv?prefix=a&prefix=b", "GET /kv?prefix=a&from=b", "GET /kv?after=a",
		"GET /kv?listing=1&prefix=a",
		"GET /kv?x=1", "GET /kv?consistency=x", "GET /watch?prefix=a", "GET /watch?after=-1",
		"GET /watch?after=1&key=a&prefix=b", "DELETE /kv", "DELETE /kv?prefix=",
		"GET /kv//a", "DELETE /kv/b/../a/1", "GET /kv/./a", "PUT /kv/a//b",
	} {
		require.Equal(t, api.BadRequest, n.refused(path, "").Type, path)
	}
}

// Streams offer the same requests as HTTP.
func TestKeysByStream(t *testing.T) {
	n := newLonely(t)
	conn, err := grpc.NewClient(strings.TrimPrefix(n.url, "http://"),
		grpc.WithTransportCredentials(insecure.NewCredentials()))
	require.NoError(t, err)
	defer conn.Close()
	stream, err := apipb.Open(t.Context(), conn)
	require.NoError(t, err)
	id := uint64(0)
	ask := func(r apipb.Request) apipb.Answer {
		id++
		r.Id = id
		require.NoError(t, stream.SendMsg(&apipb.Requests{Requests: []apipb.Request{r}}))
		var back apipb.Answers
		require.NoError(t, stream.RecvMsg(&back))
		require.Len(t, back.Answers, 1)
		require.Equal(t, id, back.Answers[0].Id)
		return back.Answers[0]
	}
	put := func(key, value string, session uint64) api.Operation {
		return api.Operation{Put: &key, Value: &value, LivesWith: session}
	}
	a, absent := "a", false
	opened := ask(apipb.Request{Op: apipb.Op_OPEN_SESSION, TtlMs: 60000})
	tx := &api.TransactionRequest{
		If:   []api.Condition{{Key: "a", Exists: &absent}},
		Then: []api.Operation{put("a", "1", 0), put("b", "2", opened.Session), {Get: &a}},
		Else: []api.Operation{{DeletePrefix: &a}},
	}
	first := ask(apipb.Request{Op: apipb.Op_TRANSACT, Transaction: tx})
	require.Nil(t, first.Refusal)
	require.True(t, first.Succeeded)
	require.Equal(t, "1", *first.Results[2].Value)
	page := ask(apipb.Request{Op: apipb.Op_LIST_KEYS, Search: &apipb.Search{Limit: 1}})
	require.True(t, page.More)
	page = ask(apipb.Request{Op: apipb.Op_LIST_KEYS, Search: &apipb.Search{Listing: page.Listing, AfterKey: "a"}})
	require.Len(t, page.Changes, 1)
	require.Equal(t, "b", page.Changes[0].Key)
	second := ask(apipb.Request{Op: apipb.Op_TRANSACT, Transaction: tx})
	require.False(t, second.Succeeded)
	require.EqualValues(t, 1, second.Results[0].Deleted)
	require.Nil(t, ask(apipb.Request{Op: apipb.Op_TOUCH_SESSION, Session: opened.Session}).Refusal)
	require.Nil(t, ask(apipb.Request{Op: apipb.Op_CLOSE_SESSION, Session: opened.Session}).Refusal)
	told := ask(apipb.Request{Op: apipb.Op_WATCH_KEYS, Search: &apipb.Search{After: page.Revision}})
	require.Len(t, told.Changes, 2)
	require.True(t, told.Changes[0].Deleted && told.Changes[1].Deleted)

	for _, bad := range []apipb.Request{
		{Op: apipb.Op_TRANSACT, Transaction: &api.TransactionRequest{Then: []api.Operation{{}}}},
		{Op: apipb.Op_TRANSACT, Search: &apipb.Search{}},
		{Op: apipb.Op_LIST_KEYS, Search: &apipb.Search{Prefix: "a", From: "b"}},
		{Op: apipb.Op_WATCH_KEYS, Search: &apipb.Search{Limit: 1}},
	} {
		require.Equal(t, api.BadRequest, ask(bad).Refusal.Type, bad)
	}
	many := make([]api.Operation, apipb.FrameParts+1)
	require.NoError(t,
		stream.SendMsg(&apipb.Requests{
			Requests: []apipb.Request{{Op: apipb.Op_TRANSACT, Transaction: &api.TransactionRequest{Then: many}}}}))
	require.Error(t, stream.RecvMsg(&apipb.Answers{}), "the stream ends before there is room for so many")
}

func TestMetricOfKeys(t *testing.T) {
	n := newLonely(t)
	for _, key := range []string{"a", "b", "a"} {
		status, answer := n.sendRequest("PUT /kv/"+key, `{"value":"v"}`)
		require.Equal(t, http.StatusOK, status, answer)
	}
	status, answer := n.sendRequest("POST /raft/snapshot", "")
	require.Equal(t, http.StatusOK, status, answer)
	_, metrics := n.sendRequest("GET /metrics", "")
	require.Contains(t, metrics, "\nraftnode_keys 2\n")
}
