package client

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/raftnode/api"
)

// Catches an error that reports only the deadline, although a node had already reported the actual problem.
func TestWhatANodeSaidOutlivesTheDeadline(t *testing.T) {
	ctx, end := context.WithCancel(t.Context())
	var asked atomic.Int64
	refuse := notLeader("", &asked)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if asked.Load() == 0 {
			refuse(w, r)
			return
		}
		end()
		<-r.Context().Done()
	}))
	defer s.Close()
	db := Over(newClient(t, s.URL, Options{}), "n1")
	defer db.Close()
	_, err := db.Get(ctx, "k")
	var refused *Error
	require.ErrorAs(t, err, &refused)
	require.Equal(t, api.NotLeader, refused.Type, err)
	require.ErrorIs(t, err, context.Canceled, "programs look for it")
}

// Catches a listing that fetches later pages from a different address than the first page, namely an outdated address
// that other nodes report.
func TestPagesComeFromWhereTheFirstCameFrom(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("listing") == "7" {
			io.WriteString(w, `{"keys":[{"key":"b","value":"2","revision":2}],"revision":3,"index":3,"term":1,"node":"n1"}`)
			return
		}
		io.WriteString(w,
			`{"keys":[{"key":"a","value":"1","revision":1}],"revision":3,"more":true,"listing":7,"index":3,"term":1,"node":"n1"}`)
	}))
	defer s.Close()
	c, err := New(map[string]string{"seed": s.URL}, Options{FollowURLs: true})
	require.NoError(t, err)
	require.True(t, c.knows("n1", refused(t)))
	db := Over(c, "seed")
	defer db.Close()
	all, err := db.Read(t.Context(), Range{})
	require.NoError(t, err)
	require.Len(t, all.Keys, 2)
}

// Catches a DB that stops working when its initial nodes are gone, although the cluster has other nodes.
func TestStoreOutlivesTheNodesThatItWasOpenedWith(t *testing.T) {
	var urls string
	serve := func(id string) *httptest.Server {
		return httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/raft/config" {
				fmt.Fprintf(w, `{"voters":["n2"],"leader":"n2","node":%q,"client_urls":{%s}}`, id, urls)
				return
			}
			fmt.Fprintf(w, `{"key":"k","value":%q,"revision":1,"index":1,"term":1,"node":%q}`, id, id)
		}))
	}
	first, second := serve("n1"), serve("n2")
	defer second.Close()
	urls = fmt.Sprintf(`"n1":%q,"n2":%q`, first.URL, second.URL)
	db, err := Open(first.URL)
	require.NoError(t, err)
	defer db.Close()
	got, err := db.Get(t.Context(), "k")
	require.NoError(t, err)
	require.Equal(t, "n1", got.Value)
	require.Eventually(t, func() bool { return len(db.all()) == 2 }, 20*time.Second, time.Millisecond)
	first.Close()
	got, err = db.Get(t.Context(), "k")
	require.NoError(t, err)
	require.Equal(t, "n2", got.Value)
}

// Catches a DB that keeps using a frozen node, or a frozen leader that other nodes still redirect to. This happens if
// calls have a shorter deadline than one request and each starts at the node that last responded.
func TestAFrozenNodeIsLeft(t *testing.T) {
	var leader, frozen atomic.Value
	urls := make(map[string]string)
	for _, id := range []string{"n1", "n2", "n3"} {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			switch {
			case frozen.Load() == id:
				<-r.Context().Done()
			case leader.Load() == id:
				fmt.Fprintf(w, `{"key":"k","value":%q,"revision":1,"index":1,"term":1,"node":%q}`, id, id)
			default:
				w.WriteHeader(http.StatusMisdirectedRequest)
				fmt.Fprintf(w, `{"error":{"type":"not_leader","message":"","definite":true,"leader":%q}}`, leader.Load())
			}
		}))
		defer s.Close()
		urls[id] = s.URL
	}
	c, err := New(urls, Options{})
	require.NoError(t, err)
	db := Over(c, "n1", "n2", "n3")
	defer db.Close()
	get := func(from string) error {
		ctx, cancel := context.WithTimeout(t.Context(), 1500*time.Millisecond)
		defer cancel()
		got, err := db.Get(ctx, "k")
		if err == nil {
			require.Equal(t, from, got.Value)
		}
		return err
	}
	leader.Store("n2")
	frozen.Store("n1")
	require.NoError(t, get("n2"), "it is the first to be asked")
	require.Equal(t, []string{"n2", "n3", "n1"}, db.inTurn())
	frozen.Store("n2")
	require.Error(t, get("n2"), "who leads is frozen")
	require.Equal(t, "n2", db.inTurn()[2])
	leader.Store("n3")
	require.NoError(t, get("n3"))
	require.Equal(t, "n3", db.inTurn()[0])
}

// Catches a call that spends its whole deadline on a frozen leader, because other nodes still name it or no other node
// is left to try, although a new leader has been elected in the meantime.
func TestACallComesToTheNextLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const elected = 600 * time.Millisecond
		begun := time.Now()
		db, end := inMemory(t, func(w http.ResponseWriter, r *http.Request) {
			switch {
			case r.Host == "n1":
				<-r.Context().Done()
			case time.Since(begun) < elected:
				w.WriteHeader(http.StatusMisdirectedRequest)
				io.WriteString(w, `{"error":{"type":"not_leader","message":"","definite":true,"leader":"n1"}}`)
			default:
				io.WriteString(w, `{"key":"k","value":"v","revision":1,"index":1,"term":1,"node":"n2"}`)
			}
		})
		defer end()
		for served := false; !served; {
			ctx, cancel := context.WithTimeout(t.Context(), elected-100*time.Millisecond)
			_, err := db.Get(ctx, "k")
			cancel()
			served = err == nil
		}
		require.Less(t, time.Since(begun), 2*(elected-100*time.Millisecond), "the second call comes to it")
	})
}
