package kit

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

// Catches a write that is reported as failed although it may have taken effect, and one that is sent twice or to
// another node.
func TestOutcomes(t *testing.T) {
	var asked atomic.Int64
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		asked.Add(1)
		switch r.URL.Path {
		case "/hangs":
			<-r.Context().Done()
		case "/drops":
			panic(http.ErrAbortHandler)
		case "/moved":
			http.Redirect(w, r, "/done", http.StatusTemporaryRedirect)
		case "/differs":
			w.WriteHeader(http.StatusConflict)
		}
	}))
	defer server.Close()
	gone := httptest.NewServer(nil)
	gone.Close()
	do := func(ctx context.Context, r Request) (Answer, error) {
		request, _ := http.NewRequestWithContext(ctx, "GET", r.URL+"/"+r.Key, nil)
		response, err := HTTP.Do(request)
		if err != nil {
			return Answer{}, err
		}
		defer response.Body.Close()
		return Answer{Value: r.Value}, map[int]error{http.StatusConflict: ErrMismatch,
			http.StatusTemporaryRedirect: fmt.Errorf("no leader: %w", ErrRefused)}[response.StatusCode]
	}
	for _, c := range []struct {
		url, key string
		timeout  float64
		want     line
		asked    int64
	}{
		{server.URL, "done", 60, line{Result: "ok", Value: 7.0}, 1},
		{server.URL, "drops", 60, line{Result: "info"}, 1},
		{server.URL, "moved", 60, line{Result: "fail"}, 1},
		{server.URL, "differs", 60, line{Result: "fail", Mismatch: true}, 1},
		{gone.URL, "done", 60, line{Result: "fail"}, 0},
		{server.URL, "hangs", 1, line{Result: "info"}, 1},
	} {
		asked.Store(0)
		var out strings.Builder
		in := fmt.Sprintf(`{"op":"hello"}`+"\n"+`{"op":"cas","key":%q,"value":7,"url":%q,"timeout":%v}`+"\n", c.key, c.url,
			c.timeout)
		require.NoError(t, serve(strings.NewReader(in), &out, do, line{Knows: []string{"role"}}))
		hello, answer, _ := strings.Cut(out.String(), "\n")
		require.JSONEq(t, `{"result":"ok","value":null,"knows":["role"]}`, hello)
		var got line
		require.NoError(t, json.Unmarshal([]byte(answer), &got))
		require.Equal(t, got.Result == "ok", got.Error == "", c.key)
		got.Error = ""
		require.Equal(t, c.want, got, c.key)
		require.Equal(t, c.asked, asked.Load(), c.key)
	}
}

// Catches stored bytes that reach coup in base64, and an impossible response that becomes an ordinary failure.
func TestResults(t *testing.T) {
	require.Equal(t, "7", outcome(Answer{Value: []byte("7")}, nil).Value)
	type rawBytes []byte // as in database/sql
	require.Equal(t, "7", outcome(Answer{Value: rawBytes("7")}, nil).Value)
	require.Equal(t, json.RawMessage("[7]"), outcome(Answer{Value: json.RawMessage("[7]")}, nil).Value)
	require.Nil(t, outcome(Answer{Value: []byte(nil)}, nil).Value)
	require.True(t, outcome(Answer{}, ErrImpossible).Impossible)
}

// Catches a new node that coup takes for a broken client, because it has a hash but has applied nothing.
func TestAHashIsSentOnlyWithItsIndex(t *testing.T) {
	require.Empty(t, outcome(Answer{StateHash: "empty"}, nil).StateHash)
	require.Equal(t, "full", outcome(Answer{Applied: 1, StateHash: "full"}, nil).StateHash)
}

// Catches a library that follows a redirect to a server that the user has not named.
func TestRedirectsStayAtTheEndpoints(t *testing.T) {
	var strayed atomic.Bool
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { strayed.Store(true) }))
	defer other.Close()
	named := httptest.NewServer(http.RedirectHandler(other.URL, http.StatusTemporaryRedirect))
	defer named.Close()
	defer latest.Store(nil)
	var out strings.Builder
	request := fmt.Sprintf(`{"op": "write", "url": %q, "timeout": 60, "endpoint": {"allowed": [%q]}}`, named.URL,
		named.Listener.Addr())
	require.NoError(t, serve(strings.NewReader(request), &out, func(_ context.Context, r Request) (Answer, error) {
		response, err := http.Get(r.URL)
		if err == nil {
			err = response.Body.Close()
		}
		return Answer{}, err
	}, line{}))
	require.Contains(t, out.String(), `"result":"info"`)
	require.Contains(t, out.String(), other.Listener.Addr().String()+" is not among the endpoints")
	require.False(t, strayed.Load())
}

// Catches a request that waits for that of another client, and a response that does not name its client.
func TestClientsAreServedConcurrently(t *testing.T) {
	second := make(chan struct{})
	var out strings.Builder
	require.NoError(t, serve(strings.NewReader(`{"op":"hello"} {"key":"a","client":1,"timeout":20} {"key":"b","client":2}`),
		&out, func(ctx context.Context, r Request) (Answer, error) {
			if r.Client == 2 {
				close(second)
				return Answer{Value: r.Key}, nil
			}
			select {
			case <-second:
				return Answer{Value: r.Key}, nil
			case <-ctx.Done():
				return Answer{}, ctx.Err()
			}
		}, line{Concurrent: true}))
	require.ElementsMatch(t, []string{`{"result":"ok","value":null,"concurrent":true}`,
		`{"result":"ok","value":"a","client":1}`, `{"result":"ok","value":"b","client":2}`}, strings.Fields(out.String()))
}
