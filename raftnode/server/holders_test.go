package server

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/raftnode/api"
	"coup/raftnode/fsm"
	"coup/raftnode/replica"
)

// Catches a client that takes all sessions, and sessions that are still counted after they end.
func TestNoClientTakesAllSessions(t *testing.T) {
	s, do := serving(t, &scripted{}, func(o *Options) { o.MaxSessions = 100 })
	opened := uint64(0)
	open := func(client string) {
		opened++
		s.used(fsm.Command{Op: fsm.OpenSession}, replica.Result{Session: opened}, client)
	}
	for !s.clients.crowds("greedy", 100) {
		open("greedy")
	}
	require.EqualValues(t, 90, opened)
	require.False(t, s.clients.crowds("modest", 100))
	open("modest")
	require.Equal(t, "modest", s.clients.name(opened))
	s.used(fsm.Command{Op: fsm.Touch, Session: opened}, replica.Result{}, "heir")
	require.Equal(t, "heir", s.clients.name(opened), "who uses it last")
	for session := range opened {
		s.used(fsm.Command{Op: fsm.CloseSession, Session: session + 1}, replica.Result{}, "greedy")
	}
	require.Empty(t, s.clients.of)
	require.Empty(t, s.clients.count)
	status, body := do("POST", "/sessions", `{"ttl_ms":18446744073709551615}`)
	require.Equal(t, 400, status)
	require.Contains(t, body, "at most 86400000")
}

// Catches a node that scans all sessions every time it refuses to open another one.
func TestRefusalsLookOnceForEndedSessions(t *testing.T) {
	looks, over := 0, make(chan struct{})
	s, do := serving(t, &scripted{listed: func() { looks++; <-over }}, func(o *Options) { o.MaxSessions = 10 })
	for session := range uint64(10) {
		s.clients.note(session+1, "127.0.0.1")
	}
	for range 100 {
		status, body := do("POST", "/sessions", `{"ttl_ms":1000}`)
		require.Equal(t, 503, status)
		require.Contains(t, body, "10 of at most 10 sessions are open, 10 of them held by 127.0.0.1")
	}
	require.Contains(t, s.admitSession("other").Message, "0 of them held by other", "who has none is not to blame")
	close(over)
	require.Eventually(t, func() bool {
		s.clients.mu.Lock()
		defer s.clients.mu.Unlock()
		return !s.clients.looks
	}, 20*time.Second, time.Millisecond)
	require.Equal(t, 1, looks)
	require.Nil(t, s.admitSession("127.0.0.1"), "the others had ended")
}

// Catches a batched keep-alive that reaches members that do not support it. The rejection must look like an older
// node's, so that clients fall back to renewing each session individually.
func TestManySessionsAreTouchedOnceAllMembersKnowHow(t *testing.T) {
	n := newLonelyAt(t, fsm.SessionsStay, nil, "")
	session := mustSucceed[api.SessionAnswer](n, "POST /sessions", `{"ttl_ms":60000}`).Session
	both := fmt.Sprintf(`{"sessions":[%d,999999999]}`, session)
	require.Equal(t, api.NoRoute, n.refused("PUT /sessions", both).Type)
	mustSucceed[api.SessionAnswer](n, fmt.Sprintf("PUT /sessions/%d", session), "")
	require.NoError(t, n.server.loop.Raise(t.Context(), fsm.LatestLevel))
	require.Equal(t, []uint64{999999999}, mustSucceed[api.TouchAnswer](n, "PUT /sessions", both).Ended)
	for _, bad := range []string{`{}`, `{"sessions":[0]}`, `{"sessions":[` + strings.Repeat("1,", 1000) + `1]}`} {
		require.Equal(t, api.BadRequest, n.refused("PUT /sessions", bad).Type, "%.40s", bad)
	}
}
