package server

import (
	"crypto/tls"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/raftnode/access"
	"coup/raftnode/api"
	"coup/raftnode/api/apipb"
)

const (
	ownerToken = "owner-owner-owner"
	redToken   = "red-red-red-red-red"
	blueToken  = "blue-blue-blue-blue"
)

// newTeams starts a node and returns three clients: one that may write everything, and one for each of two teams.
func newTeams(t *testing.T) (owner, red, blue lonely) {
	file := filepath.Join(t.TempDir(), "access.toml")
	require.NoError(t,
		os.WriteFile(file,
			fmt.Appendf(nil,
				"[tokens]\n%q = \"write\"\n%q = {write = \"red/\", read = \"all/\"}\n%q = {write = \"blue/\", read = \"all/\"}\n",
				ownerToken, redToken, blueToken), 0o600))
	rights, err := access.Open(file, slog.New(slog.DiscardHandler))
	require.NoError(t, err)
	owner = newLonelyFor(t, rights, ownerToken)
	red, blue = owner, owner
	red.token, blue.token = redToken, blueToken
	return owner, red, blue
}

// exchange sends requests on a new stream with the client's token, and returns each response.
func (n lonely) exchange(requests ...apipb.Request) []apipb.Answer {
	e := newExchange(n.server)
	e.shown = newShown([]string{"Bearer " + n.token}, &tls.ConnectionState{})
	defer e.abandon()
	for i := range requests {
		requests[i].Id = uint64(i)
	}
	e.submitFrame(requests)
	answers := make([]apipb.Answer, len(requests))
	for left := len(requests); left > 0; {
		<-e.wake
		e.mu.Lock()
		ended := e.unsent
		e.unsent = nil
		e.mu.Unlock()
		for _, a := range ended {
			a.fillAnswer(&answers[a.id], a.begun)
			left--
		}
	}
	return answers
}

// Catches every way in which a client could read, guess, change or watch data under another team's prefix.
func TestNoTeamReachesAnothersKeys(t *testing.T) {
	owner, red, blue := newTeams(t)
	const secret = "hunter2"
	mustSucceed[api.Answer](red, "PUT /kv/red/secret", `{"value":"`+secret+`"}`)
	mustSucceed[api.Answer](owner, "PUT /kv/all/news", `{"value":"n"}`)
	session := mustSucceed[api.SessionAnswer](red, "POST /sessions", `{"ttl_ms":60000}`).Session
	in := func(sequence int) string {
		return fmt.Sprintf(`"session":%d,"sequence":%d,"acked":0`, session, sequence)
	}
	mustSucceed[api.Answer](red, "PUT /lists/red%2Fmasters", `{"value":"`+secret+`",`+in(1)+`}`)
	mustSucceed[api.Answer](red, "PUT /kv/red/lock", fmt.Sprintf(`{"value":"%s","if_revision":0,"lives_with":%d}`, secret,
		session))

	t.Run("HTTP", func(t *testing.T) {
		for _, request := range []string{
			"GET /kv/red/secret", "GET /kv/red/secret?consistency=stale", "GET /kv/blue", "GET /kv/none",
			`PUT /kv/red/secret {"value":"x"}`, `PUT /kv/all/news {"value":"x"}`,
			`PUT /kv/red/secret {"value":"x","if_revision":0}`,
			`POST /kv/red%2Fsecret/cas {"expect":"x","value":"x"}`, "DELETE /kv/red/secret",
			`DELETE /kv/red/secret {"if_revision":1}`,
			"GET /kv", "GET /kv?prefix=red/", "GET /kv?from=blue/", "GET /kv?from=blue/&to=s", "GET /kv?prefix=",
			"GET /kv?from=all/&to=blue/",
			"DELETE /kv?prefix=red/", "DELETE /kv?prefix=blue", "DELETE /kv?prefix=all/",
			`POST /txn {"if":[{"key":"red/secret","value":"a"}]}`, `POST /txn {"if":[{"key":"red/secret","exists":true}]}`,
			`POST /txn {"then":[{"get":"red/secret"}]}`, `POST /txn {"else":[{"get":"red/secret"}]}`,
			`POST /txn {"then":[{"delete":"red/secret"}]}`,
			`POST /txn {"then":[{"put":"all/news","value":"x"}]}`, `POST /txn {"then":[{"delete_prefix":"red/"}]}`,
			`POST /txn {"then":[{"delete_prefix":"b"}]}`,
			"GET /watch?after=0", "GET /watch?after=0&key=red/secret", "GET /watch?after=0&prefix=red/",
			"GET /watch?after=0&from=blue/",
			"GET /lists/red%2Fmasters", "GET /lists/red%2Fmasters?after=0", "GET /lists/red%2Fmasters?consistency=stale",
			`PUT /lists/red%2Fmasters {"value":"x",` + in(2) + `}`, `DELETE /lists/red%2Fmasters {` + in(2) + `}`,
			"GET /raft/backup", "GET /raft/backup?consistency=stale", "POST /raft/snapshot",
		} {
			line, body, _ := strings.Cut(request, " {")
			if body != "" {
				body = "{" + body
			}
			status, answer := blue.sendRequest(line, body)
			require.Equal(t, 403, status, "%s: %s", request, answer)
			require.NotContains(t, answer, secret, request)
		}
		require.Equal(t, secret, mustSucceed[api.Answer](red, "GET /kv/red/secret", "").Value, "nobody has changed it")
		require.Len(t, mustSucceed[api.List](red, "GET /lists/red%2Fmasters", "").Items, 1)
		require.Equal(t, "n", mustSucceed[api.Answer](blue, "GET /kv/all/news", "").Value)
		require.Len(t, mustSucceed[api.KeyList](blue, "GET /kv?prefix=all/", "").Keys, 1)
		for _, path := range []string{"/metrics", "/raft/status", "/raft/config", "/kang/snapshot", "/sessions", "/healthz"} {
			_, answer := blue.sendRequest("GET "+path, "")
			require.NotContains(t, answer, secret, path)
			require.NotContains(t, answer, "red/", path)
		}
	})

	t.Run("a listing of somebody else", func(t *testing.T) {
		first := mustSucceed[api.KeyList](owner, "GET /kv?limit=1", "")
		require.True(t, first.More)
		next := fmt.Sprintf("GET /kv?listing=%d&after=all/news", first.Listing)
		require.Equal(t, api.Compacted, blue.refused(next, "").Type)
		require.NotEmpty(t, mustSucceed[api.KeyList](red, next, "").Keys, "it has red's keys alone")
	})

	t.Run("a session of somebody else", func(t *testing.T) {
		for _, c := range []struct{ request, body string }{
			{"PUT /kv/blue/k", `{"value":"x",` + in(1) + `}`}, // would return red's cached response
			{"DELETE /kv/blue/k", `{` + in(7) + `}`},
			{"PUT /lists/blue%2Fl", `{"value":"x",` + in(7) + `}`},
			{fmt.Sprintf("PUT /sessions/%d", session), ""},
			{fmt.Sprintf("DELETE /sessions/%d", session), ""},
			{"DELETE /sessions/999999999", ""},
		} {
			require.Equal(t, api.SessionExpired, blue.refused(c.request, c.body).Type, "%s %s", c.request, c.body)
		}
		own := mustSucceed[api.SessionAnswer](blue, "POST /sessions", `{"ttl_ms":60000}`).Session
		many := mustSucceed[api.TouchAnswer](blue, "PUT /sessions", fmt.Sprintf(`{"sessions":[%d,%d,999999999]}`, own, session))
		require.Equal(t, []uint64{session, 999999999}, many.Ended)
		mustSucceed[api.SessionAnswer](blue, fmt.Sprintf("DELETE /sessions/%d", own), "")
		lives := fmt.Sprintf(`{"value":"x","lives_with":%d}`, session)
		require.Equal(t, api.NoSession, blue.refused("PUT /kv/blue/k", lives).Type)
		require.Equal(t, secret, mustSucceed[api.Answer](red, "GET /kv/red/lock", "").Value, "the session is open")

		anybodys := mustSucceed[api.SessionAnswer](owner, "POST /sessions", `{"ttl_ms":60000}`).Session
		require.Equal(t, api.SessionExpired, blue.refused(fmt.Sprintf("DELETE /sessions/%d", anybodys), "").Type)
		require.Empty(t, mustSucceed[api.Sessions](blue, "GET /sessions", "").Sessions)
		shown := mustSucceed[api.Sessions](red, "GET /sessions", "").Sessions
		require.Len(t, shown, 1)
		require.Len(t, shown[0].Keys, 1)
		require.Len(t, shown[0].Items, 1, "the owner is no item")
		require.Len(t, mustSucceed[api.Sessions](owner, "GET /sessions", "").Sessions, 2)
	})

	t.Run("gRPC", func(t *testing.T) {
		secret := "red/secret"
		for i, a := range blue.exchange(
			apipb.Request{Op: apipb.Op_READ, Key: "red/secret"},
			apipb.Request{Op: apipb.Op_READ, Key: "red/secret", Consistency: apipb.Consistency_STALE},
			apipb.Request{Op: apipb.Op_WRITE, Key: "red/secret", Value: "x"},
			apipb.Request{Op: apipb.Op_CAS, Key: "red/secret", Expect: "x", Value: "x"},
			apipb.Request{Op: apipb.Op_DELETE, Key: "red/secret"},
			apipb.Request{Op: apipb.Op_TRANSACT, Transaction: &api.TransactionRequest{Then: []api.Operation{{Get: &secret}}}},
			apipb.Request{Op: apipb.Op_TRANSACT,
				Transaction: &api.TransactionRequest{
					If: []api.Condition{{Key: "red/secret", Value: &secret}}}},
			apipb.Request{Op: apipb.Op_LIST_KEYS},
			apipb.Request{Op: apipb.Op_LIST_KEYS, Search: &apipb.Search{Prefix: "red/"}},
			apipb.Request{Op: apipb.Op_WATCH_KEYS, Search: &apipb.Search{Prefix: "red/"}},
			apipb.Request{Op: apipb.Op_WATCH_KEYS, Search: &apipb.Search{}},
		) {
			require.NotNil(t, a.Refusal, i)
			require.Equal(t, api.Forbidden, a.Refusal.Type, i)
		}
		for i, a := range blue.exchange(
			apipb.Request{Op: apipb.Op_WRITE, Key: "blue/k", Value: "x", Session: session, Sequence: 1},
			apipb.Request{Op: apipb.Op_TOUCH_SESSION, Session: session},
			apipb.Request{Op: apipb.Op_CLOSE_SESSION, Session: session},
		) {
			require.NotNil(t, a.Refusal, i)
			require.Equal(t, api.SessionExpired, a.Refusal.Type, i)
		}
		own := blue.exchange(apipb.Request{Op: apipb.Op_OPEN_SESSION, TtlMs: 60000})[0]
		require.Nil(t, own.Refusal)
		require.NotZero(t, own.Session)
		for i, a := range blue.exchange(
			apipb.Request{Op: apipb.Op_WRITE, Key: "blue/k", Value: "x", Session: own.Session, Sequence: 1},
			apipb.Request{Op: apipb.Op_READ, Key: "all/news"},
			apipb.Request{Op: apipb.Op_LIST_KEYS, Search: &apipb.Search{Prefix: "blue/"}},
			apipb.Request{Op: apipb.Op_TOUCH_SESSION, Session: own.Session},
		) {
			require.Nil(t, a.Refusal, i)
		}
		require.Equal(t, api.SessionExpired, red.refused(fmt.Sprintf("DELETE /sessions/%d", own.Session), "").Type)
		mustSucceed[api.SessionAnswer](blue, fmt.Sprintf("DELETE /sessions/%d", own.Session), "")
	})
	mustSucceed[api.SessionAnswer](owner, fmt.Sprintf("DELETE /sessions/%d", session), "")
	require.Equal(t, api.KeyNotFound, red.refused("GET /kv/red/lock", "").Type)
}
