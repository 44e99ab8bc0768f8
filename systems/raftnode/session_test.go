package raftnode

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/history"
	"coup/raftnode/api"
	"coup/raftnode/client"
	"coup/workload"
)

// script is a node that responds to each request with the next scripted line, and records the requests.
type script struct {
	mu    sync.Mutex
	lines []line
	asked []string
}

// A line is a node's response. Without a body the node disconnects, and with silence it does not respond for a long
// time.
type line struct {
	status  int
	body    any
	silence bool
}

func (s *script) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	s.mu.Lock()
	s.asked = append(s.asked, r.Method+" "+r.URL.String()+" "+string(body))
	next := line{}
	if len(s.lines) > 0 {
		next, s.lines = s.lines[0], s.lines[1:]
	}
	s.mu.Unlock()
	switch {
	case next.silence:
		<-r.Context().Done()
		return
	case next.body == nil:
		panic(http.ErrAbortHandler)
	}
	w.WriteHeader(next.status)
	_ = json.NewEncoder(w).Encode(next.body)
}

// Catches a change that is resent with another sequence number or wrongly recorded as failed, and an unknown outcome
// that is ignored.
func TestSessionsRetryUntilTheOutcomeIsKnown(t *testing.T) {
	open := line{status: 200, body: api.SessionAnswer{Session: 7, Node: "n1"}}
	done := line{status: 200, body: api.Answer{Key: "k", Value: "8", Revision: 12, Index: 13, Term: 3, Node: "n1"}}
	again := line{status: 200, body: api.Answer{Key: "k", Value: "8", Revision: 12, Index: 15, Term: 3,
		Node: "n2", Repeated: true}}
	refused := func(kind api.ErrorType, definite, repeated bool) line {
		return line{status: 409, body: api.ErrorReply{Error: api.Error{Type: kind, Message: "text", Definite: definite,
			Repeated: repeated, Node: "n1"}}}
	}
	for name, c := range map[string]struct {
		lines    []line
		outcome  history.Type
		attempts int
		repeated bool
		err      string
		asked    int
	}{
		"at once":           {[]line{open, done}, history.OK, 0, false, "", 2},
		"lost and not done": {[]line{open, {}, done}, history.OK, 2, false, "", 3},
		"lost and done":     {[]line{open, {}, again}, history.OK, 2, true, "", 3},
		"lost twice":        {[]line{open, {}, {}, again}, history.OK, 3, true, "", 4},
		"silence":           {[]line{open, {silence: true}, again}, history.OK, 2, true, "", 3},
		"refused": {[]line{open, refused(api.NotLeader, true, false)}, history.Fail, 0,
			false, "not_leader", 2},
		"mismatch before": {[]line{open, {}, refused(api.CASMismatch, true, true)}, history.Fail, 2, true,
			history.ErrorMismatch, 3},
		"a refusal of a second try": {[]line{open, {}, refused(api.NotLeader, true, false), again}, history.OK, 3, true, "",
			4},
		"expired before it was sent": {[]line{open, refused(api.SessionExpired, true, false)}, history.Fail, 0,
			false, "session_expired", 2},
		"expired in doubt": {[]line{open, {}, refused(api.SessionExpired, true, false)}, history.Info, 2,
			false, "session_expired", 3},
		"no session": {[]line{refused(api.Unavailable, true, false)}, history.Fail, 0, false,
			"no session could be opened", 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			node := &script{lines: c.lines}
			server := httptest.NewServer(node)
			defer server.Close()
			nodes, err := client.New(map[string]string{"n1": server.URL, "n2": server.URL}, client.Options{})
			require.NoError(t, err)
			defer nodes.Close()
			op := workload.Op{Process: 4, F: history.CAS, Key: "k", Value: history.Pair{7, 8}, Node: "n1"}
			asks := NewSessionClient(nodes, 600*time.Millisecond)
			e := asks.Do(t.Context(), op)
			require.Equal(t, c.outcome, e.Type, e.Error)
			require.Equal(t, c.attempts, e.Attempts)
			require.Equal(t, c.repeated, e.Repeated)
			require.Contains(t, e.Error, c.err)
			require.Len(t, node.asked, c.asked)
			for _, request := range node.asked[min(1, len(node.asked)):] {
				require.Contains(t, request, `"session":7`)
				require.Contains(t, request, `"sequence":1`)
			}
			_, err = history.Ops([]history.Event{op.Invocation(0), func() history.Event { e.Index = 1; return e }()})
			require.NoError(t, err, "the completion fits its invocation")
			if strings.Contains(c.err, "session") && c.outcome == history.Fail {
				node.lines = []line{open, done}
				require.Equal(t, history.OK, asks.Do(t.Context(), op).Type)
				require.Contains(t, node.asked[c.asked], "POST /sessions", "another session is opened")
			}
		})
	}
}

// Catches a correct cluster that seems to refuse writes, because coup has slowed its clients down.
func TestAChangeInAnIdleSessionIsSentAgainInANewOne(t *testing.T) {
	open := line{status: 200, body: api.SessionAnswer{Session: 7, Node: "n1"}}
	done := line{status: 200, body: api.Answer{Key: "k", Value: "8", Revision: 12, Index: 13, Term: 3, Node: "n1"}}
	expired := line{status: 410, body: api.ErrorReply{Error: api.Error{Type: api.SessionExpired, Definite: true}}}
	for name, c := range map[string]struct {
		idle    time.Duration
		lines   []line
		outcome history.Type
	}{
		"idle":             {sessionTTL, []line{expired, open, done}, history.OK},
		"in use":           {-time.Hour, []line{expired}, history.Fail},
		"expired again":    {sessionTTL, []line{expired, open, expired}, history.Fail},
		"expired in doubt": {sessionTTL, []line{{}, expired}, history.Info},
	} {
		node := &script{lines: append([]line{open, done}, c.lines...)}
		server := httptest.NewServer(node)
		t.Cleanup(server.Close)
		nodes, err := client.New(map[string]string{"n1": server.URL}, client.Options{})
		require.NoError(t, err)
		t.Cleanup(func() { nodes.Close() })
		s := NewSessionClient(nodes, time.Minute).(*sessions)
		op := workload.Op{F: history.Write, Key: "k", Value: history.Int(8), Node: "n1"}
		require.Equal(t, history.OK, s.Do(t.Context(), op).Type, name)
		s.renewed = s.renewed.Add(-c.idle)
		require.Equal(t, c.outcome, s.Do(t.Context(), op).Type, name)
		require.Len(t, node.asked, 2+len(c.lines), name)
	}
}

// Catches a client that stops retrying an unknown outcome before the operation's timeout, or keeps retrying after it.
func TestSessionRetriesRespectTheDeadline(t *testing.T) {
	node := &script{lines: []line{{status: 200, body: api.SessionAnswer{Session: 7, Node: "n1"}}}}
	for range 200 {
		node.lines = append(node.lines, line{silence: true})
	}
	server := httptest.NewServer(node)
	defer server.Close()
	nodes, err := client.New(map[string]string{"n1": server.URL}, client.Options{})
	require.NoError(t, err)
	defer nodes.Close()
	timeout := 300 * time.Millisecond
	e := NewSessionClient(nodes, timeout).Do(within(t, timeout),
		workload.Op{F: history.Write, Key: "k", Value: history.Int(8), Node: "n1"})
	require.Equal(t, history.Info, e.Type)
	require.GreaterOrEqual(t, e.Attempts, 2)
	require.LessOrEqual(t, e.Attempts, attemptsInTime)
}

// Catches reads that go to the leader although the queried node should serve them.
func TestFollowerReads(t *testing.T) {
	for _, op := range []workload.Op{workload.Op{F: history.Read, Key: "k", Node: "n1", FollowerRead: true},
		{F: history.Read, Key: "k", Node: "n1", Lease: true}} {
		node := &script{lines: []line{{status: 200, body: api.Answer{Key: "k", Value: "8", Revision: 12, Term: 3,
			Node: "n1", Lease: op.Lease}}}}
		server := httptest.NewServer(node)
		nodes, err := client.New(map[string]string{"n1": server.URL}, client.Options{})
		require.NoError(t, err)
		e := NewSessionClient(nodes, time.Second).Do(t.Context(), op)
		require.Equal(t, history.OK, e.Type, e.Error)
		require.Contains(t, node.asked[0], map[bool]string{true: "lease", false: "follower"}[op.Lease])
		nodes.Close()
		server.Close()
	}
}

func within(t *testing.T, timeout time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	t.Cleanup(cancel)
	return ctx
}
