package client

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/raftnode/api"
)

// pipes is a listener for in-memory connections.
type pipes chan net.Conn

func (p pipes) Accept() (net.Conn, error) {
	if c, open := <-p; open {
		return c, nil
	}
	return nil, net.ErrClosed
}
func (p pipes) Close() error   { return nil }
func (p pipes) Addr() net.Addr { return &net.UnixAddr{} }

const opened = `{"session":7,"index":7,"term":1,"node":"n1"}`

// inMemory returns a DB of two nodes, n1 and n2, that are both served by handler. Call end last.
func inMemory(t *testing.T, handler http.HandlerFunc) (db *DB, end func()) {
	conns := make(pipes)
	s := http.Server{Handler: handler}
	go s.Serve(conns)
	c, err := New(map[string]string{"n1": "http://n1", "n2": "http://n2"},
		Options{Dial: func(context.Context, string, string) (net.Conn, error) {
			ours, theirs := net.Pipe()
			conns <- theirs
			return ours, nil
		}})
	require.NoError(t, err)
	db = Over(c, "n1", "n2")
	return db, func() {
		db.Close()
		close(conns)
		s.Close()
	}
}

// Catches a session that is abandoned because the most recently used node stops responding, although another node is
// available.
func TestLiveOutlivesASilentNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var silent atomic.Bool
		db, end := inMemory(t, func(w http.ResponseWriter, r *http.Request) {
			io.Copy(io.Discard, r.Body)
			if silent.Load() && r.Host == "n1" {
				<-r.Context().Done()
				return
			}
			io.WriteString(w, opened)
		})
		defer end()
		live, err := db.Live(t.Context(), 6*time.Second)
		require.NoError(t, err)
		silent.Store(true)
		select {
		case <-live.Lost():
			t.Error("it was given up")
		case <-time.After(time.Minute):
		}
		require.NoError(t, live.Close(t.Context()))
	})
}

// Catches a client that believes it holds a lock after the cluster has given it to another. A late response must not
// extend the session.
func TestLiveEndsNoLaterThanItsSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const ttl = 6 * time.Second
		begun := time.Now()
		var used atomic.Int64 // when a node last saw the session, relative to begun
		db, end := inMemory(t, func(w http.ResponseWriter, r *http.Request) {
			io.Copy(io.Discard, r.Body)
			if at := time.Since(begun); at < time.Minute {
				used.Store(int64(at))
				time.Sleep(ttl / 8)
				io.WriteString(w, opened)
				return
			}
			<-r.Context().Done()
		})
		defer end()
		live, err := db.Live(t.Context(), ttl)
		require.NoError(t, err)
		<-live.Lost()
		require.Greater(t, time.Since(begun), time.Minute)
		require.LessOrEqual(t, time.Since(begun), time.Duration(used.Load())+ttl)
		ctx, cancel := context.WithTimeout(t.Context(), ttl)
		defer cancel()
		require.Error(t, live.Close(ctx), "nobody answers")
	})
}

// Catches a process that loses its locks because it has too many sessions. If the cluster supports batched keep-alives,
// each session is renewed at least three times per TTL, by a few requests spread over the TTL. With an older cluster,
// each session is renewed individually.
func TestManySessionsAreKeptTogether(t *testing.T) {
	for name, old := range map[string]bool{"a current cluster": false, "an older cluster": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const ttl = 6 * time.Second
				sessions := api.MostTouched + 100
				if old {
					sessions = 2 * mostTouches
				}
				var opened, atOnce, single atomic.Int64
				db, end := inMemory(t, func(w http.ResponseWriter, r *http.Request) {
					body, _ := io.ReadAll(r.Body)
					switch {
					case r.Method == http.MethodPost:
						fmt.Fprintf(w, `{"session":%d,"index":7,"term":1,"node":"n1"}`, opened.Add(1))
					case r.URL.Path != "/sessions":
						single.Add(1)
						io.WriteString(w, `{"session":7,"index":7,"term":1,"node":"n1"}`)
					case old:
						w.WriteHeader(http.StatusNotFound)
						io.WriteString(w, `{"error":{"type":"no_route","definite":true,"node":"n1"}}`)
					default:
						atOnce.Add(1)
						time.Sleep(ttl / 100) // the cluster is busy
						var asked api.TouchRequest
						if err := json.Unmarshal(body, &asked); err != nil || len(asked.Sessions) > api.MostTouched {
							t.Errorf("%v, %d sessions", err, len(asked.Sessions))
						}
						ended := "[]"
						if slices.Contains(asked.Sessions, 1) {
							ended = "[1]"
						}
						fmt.Fprintf(w, `{"ended":%s,"index":7,"term":1,"node":"n1"}`, ended)
					}
				})
				defer end()
				var lives []*Live
				for range sessions {
					l, err := db.Live(t.Context(), ttl)
					require.NoError(t, err)
					lives = append(lives, l)
				}
				if !old {
					<-lives[0].Lost() // the cluster reports it as ended
				}
				time.Sleep(3 * ttl)
				for i, l := range lives[1:] {
					select {
					case <-l.Lost():
						t.Fatalf("session %d is lost", i+2)
					default:
					}
				}
				if old {
					require.Greater(t, single.Load(), int64(3*3*sessions))
				} else {
					require.Zero(t, single.Load())
					require.Less(t, atOnce.Load(), int64(60))
				}
				for _, l := range lives {
					l.leave()
				}
				time.Sleep(ttl) // let any request in flight finish
			})
		})
	}
}
