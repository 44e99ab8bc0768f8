package conformance

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/cluster"
	"coup/history"
	"coup/systems"
	"coup/workload"
)

// serve starts a correct single-node store.
func serve(t *testing.T) string {
	var mu sync.Mutex
	values := map[string]string{}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return
		}
		mu.Lock()
		defer mu.Unlock()
		held, found := values[r.URL.Path]
		switch old := r.URL.Query().Get("old"); {
		case r.Method == http.MethodGet && !found:
			http.Error(w, "", http.StatusNotFound)
		case r.Method == http.MethodGet:
			fmt.Fprint(w, held)
		case old != "" && old != held:
			http.Error(w, "", http.StatusConflict)
		default:
			values[r.URL.Path] = string(body)
		}
	}))
	t.Cleanup(s.Close)
	return s.URL
}

// ask is a client that classifies its outcomes correctly.
func ask(ctx context.Context, url string, op workload.Op) (history.Value, error) {
	method, query, body := http.MethodGet, "", ""
	switch v := op.Value.(type) {
	case history.Int:
		method, body = http.MethodPost, fmt.Sprint(v)
	case history.Pair:
		method, query, body = http.MethodPost, fmt.Sprintf("?old=%d", v[0]), fmt.Sprint(v[1])
	}
	request, err := http.NewRequestWithContext(ctx, method, url+"/"+op.Key+query, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		if strings.Contains(err.Error(), "connection refused") {
			return nil, systems.Failed(err)
		}
		return nil, err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	switch {
	case err != nil || response.StatusCode == http.StatusNotFound:
		return nil, err
	case response.StatusCode == http.StatusConflict:
		return nil, systems.ErrMismatch
	case op.F != history.Read:
		return nil, nil
	}
	var held history.Int
	_, err = fmt.Sscan(string(answer), &held)
	return held, err
}

// The kit accepts a correct client, and detects each client that has one bug.
func TestProblems(t *testing.T) {
	type asking = func(context.Context, string, workload.Op) (history.Value, error)
	for name, c := range map[string]struct {
		ask  asking
		want []string // expected in the problems; none for a correct client
	}{
		"a client that is right": {ask, nil},
		"one without cas": {func(ctx context.Context, url string, op workload.Op) (history.Value, error) {
			if op.F == history.CAS {
				return nil, nil // wrong, if a cas is ever attempted
			}
			return ask(ctx, url, op)
		}, nil},
		"one that calls every error a failure": {func(ctx context.Context, url string,
			op workload.Op) (history.Value, error) {
			found, err := ask(ctx, url, op)
			if err != nil && !errors.Is(err, systems.ErrMismatch) {
				err = systems.Failed(err)
			}
			return found, err
		}, []string{"loss once the request had taken effect", "never arrived", "long after the client had given up"}},
		"one that takes silence for success": {func(ctx context.Context, url string, op workload.Op) (history.Value, error) {
			found, err := ask(ctx, url, op)
			if err != nil && strings.Contains(err.Error(), "EOF") {
				err = nil
			}
			return found, err
		}, []string{"loss before the server received the request, the client reported a write as ok"}},
		"one that overlooks a refusal": {func(ctx context.Context, url string, op workload.Op) (history.Value, error) {
			found, err := ask(ctx, url, op)
			if errors.Is(err, systems.ErrMismatch) {
				err = nil
			}
			return found, err
		}, []string{"expected 4 completed as ok"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			server := &systems.Server{SystemName: "double", Ask: c.ask}
			problems, err := Kit{URL: serve(t), Connect: func(nodes func() []cluster.Node) (systems.Connection, error) {
				return server.Connect(systems.Settings{}, nodes)
			}, NoCAS: name == "one without cas"}.Problems(t.Context())
			require.NoError(t, err)
			if len(c.want) == 0 {
				require.Empty(t, problems)
			}
			all := strings.Join(problems, "\n")
			for _, want := range c.want {
				require.Contains(t, all, want)
			}
		})
	}
}
