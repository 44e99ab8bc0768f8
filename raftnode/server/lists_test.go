package server

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/raftnode/api"
	"coup/raftnode/fsm"
	"coup/raftnode/replica"
)

var masters = fsm.List{Items: []fsm.Item{{List: "masters", Value: "a", Index: 4},
	{List: "masters", Value: "b", Index: 6}}, Changed: 7, Latest: 6}

// Lists have the same read consistencies as keys: only a stale read is served by the node alone.
func TestListIsReadAsAKeyIs(t *testing.T) {
	want := `{"list":"masters","items":[{"value":"a","index":4},{"value":"b","index":6}],"changed":7,`
	for query, asked := range map[string]int{"": 1, "?consistency=lease": 1, "?consistency=follower": 1,
		"?consistency=stale": 0} {
		r := &scripted{
			lists: map[string]fsm.List{"masters": masters},
			decide: func(fsm.Command) outcome {
				return outcome{result: replica.Result{Result: fsm.Result{Code: fsm.NotFound}, Index: 8}}
			},
		}
		_, do := serving(t, r, nil)
		status, body := do("GET", "/lists/masters"+query, "")
		require.Equal(t, http.StatusOK, status, body)
		require.Contains(t, body, want)
		require.Equal(t, asked, r.waiting(), query)
	}
	_, do := serving(t, &scripted{}, nil)
	_, body := do("GET", "/lists/nobody?consistency=stale", "")
	require.Contains(t, body, `"items":[],"changed":0`)
}

// watching starts a watch and returns a channel for its response.
func watching(t *testing.T, s *Server, path string) <-chan *httptest.ResponseRecorder {
	answers := make(chan *httptest.ResponseRecorder, 1)
	go func() {
		w := httptest.NewRecorder()
		s.Handler().ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), "GET", path, nil))
		answers <- w
	}()
	return answers
}

// Catches a watch that misses a change, or that returns when another list changes.
func TestWatchIsAnsweredByAChange(t *testing.T) {
	r := &scripted{lists: map[string]fsm.List{"masters": masters, "": {Changed: 7}}}
	s, do := serving(t, r, func(o *Options) { o.RequestTimeout = time.Minute })
	status, body := do("GET", "/lists/masters?after=5", "")
	require.Equal(t, http.StatusOK, status)
	require.Contains(t, body, `"changed":7`, "it has changed already")

	answers := watching(t, s, "/lists/masters?after=7")
	eventually(t, func() bool { return s.loop.watches.count() == 1 })
	r.locked(func() { r.lists[""] = fsm.List{Changed: 8} })
	for range 3 { // loop iterations after another list has changed
		_, err := s.loop.Status(t.Context())
		require.NoError(t, err)
	}
	select {
	case w := <-answers:
		t.Fatal("answered without a change: ", w.Body)
	default:
	}
	r.locked(func() {
		r.lists[""] = fsm.List{Changed: 9}
		r.lists["masters"] = fsm.List{Items: masters.Items[1:], Changed: 9, Latest: 9}
	})
	_, err := s.loop.Status(t.Context())
	require.NoError(t, err)
	w := <-answers
	require.Equal(t, http.StatusOK, w.Code)
	require.Contains(t, w.Body.String(), `"items":[{"value":"b","index":6}],"changed":9`)
	require.Zero(t, s.loop.watches.count())
}

// Catches a watch that outlives its client, or that keeps the node from stopping.
func TestWatchesEnd(t *testing.T) {
	r := &scripted{lists: map[string]fsm.List{"masters": masters}}
	s, _ := serving(t, r, func(o *Options) { o.RequestTimeout = time.Minute })
	ctx, hangUp := context.WithCancel(t.Context())
	over := make(chan struct{})
	go func() {
		defer close(over)
		s.Handler().ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, "GET", "/lists/masters?after=7",
			nil))
	}()
	eventually(t, func() bool { return s.loop.watches.count() == 1 })
	hangUp()
	<-over
	require.Zero(t, s.loop.watches.count())

	answers := watching(t, s, "/lists/masters?after=7")
	eventually(t, func() bool { return s.loop.watches.count() == 1 })
	require.NoError(t, s.Shutdown(t.Context()))
	w := <-answers
	require.Equal(t, http.StatusServiceUnavailable, w.Code)
	require.Contains(t, w.Body.String(), `"type":"`+string(api.Unavailable)+`"`)
}

// Catches a watch that waits forever, and a log that reports every watch as slow.
func TestWatchIsAnsweredWithoutAChange(t *testing.T) {
	s, _ := serving(t, &scripted{lists: map[string]fsm.List{"masters": masters}},
		func(o *Options) { o.RequestTimeout = time.Second })
	begun := time.Now()
	steps := trail{begun: begun.Add(-time.Hour)}
	r := httptest.NewRequestWithContext(context.WithValue(t.Context(), trailKey{}, &steps), "GET",
		"/lists/masters?after=7", nil)
	r.SetPathValue("list", "masters")
	w := httptest.NewRecorder()
	s.answering(s.list)(w, r)
	require.Equal(t, http.StatusOK, w.Code)
	require.Contains(t, w.Body.String(), `"changed":7`)
	require.True(t, steps.begun.After(begun))
}

func TestWatchesAreBounded(t *testing.T) {
	s, do := serving(t, &scripted{}, nil)
	var first *Waiter
	for range maxWatches {
		one, ok := s.loop.watches.Wait("masters", 0)
		require.True(t, ok)
		if first == nil {
			first = one
		}
	}
	status, body := do("GET", "/lists/masters?after=0", "")
	require.Equal(t, http.StatusServiceUnavailable, status)
	require.Contains(t, body, `"type":"overloaded"`)

	first.since = first.since.Add(-yieldAfter)
	_, ok := s.loop.watches.Wait("masters", 0)
	require.True(t, ok)
	require.Len(t, first.made, 1, "it has waited longest, and is to ask again")
	require.Equal(t, maxWatches, s.loop.watches.count())
}

// Catches watchers of a large list that are rejected because all of them wake up at once.
func TestLargeListReachesAllItsWatchers(t *testing.T) {
	const watchers = 200
	large := fsm.List{Changed: 7, Latest: 6}
	for i := range 100 {
		large.Items = append(large.Items, fsm.Item{List: "masters", Value: strings.Repeat("x", 1000), Index: uint64(i + 1)})
	}
	r := &scripted{lists: map[string]fsm.List{"masters": large, "": {Changed: 7}}}
	s, _ := serving(t, r, func(o *Options) { o.RequestTimeout, o.MaxClientBytes = time.Minute, 1<<20 })
	var answers []<-chan *httptest.ResponseRecorder
	for range watchers {
		answers = append(answers, watching(t, s, "/lists/masters?after=7"))
	}
	eventually(t, func() bool { return s.loop.watches.count() == watchers && s.budget.taken.Load() == 0 })
	large.Changed, large.Latest = 8, 8
	r.locked(func() { r.lists[""], r.lists["masters"] = fsm.List{Changed: 8}, large })
	_, err := s.loop.Status(t.Context())
	require.NoError(t, err)
	for _, answer := range answers {
		w := <-answer
		require.Equal(t, http.StatusOK, w.Code, "%.200s", w.Body)
		require.Greater(t, w.Body.Len(), 100_000)
	}
}
