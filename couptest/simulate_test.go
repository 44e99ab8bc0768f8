package couptest

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
	"coup/host"
	"coup/internal/campaign/exactreplay"
	"coup/workload"
)

// store is a single-node key-value store that logs all writes. Its fields inject bugs.
type store struct {
	unsynced bool // it acknowledges a write before it is durable
	torn     bool // it accepts a partial record as complete
	timed    bool // it keeps the value with the latest timestamp by its own clock
}

// A cell is the value of a key, or nil if the key is absent.
type cell *int64

func (s store) start(h host.Host) (func(), error) {
	file, err := h.Disk().OpenFile("log", os.O_CREATE|os.O_RDWR|os.O_APPEND, 0o644)
	if err != nil {
		return nil, err
	}
	values := map[string]int64{}
	for lines := bufio.NewReader(file); ; {
		line, err := lines.ReadString('\n')
		if err != nil && (!s.torn || line == "") {
			break
		}
		key, text, _ := strings.Cut(strings.TrimSpace(line), "=")
		if values[key], err = strconv.ParseInt(text, 10, 64); err != nil {
			return nil, err
		}
	}
	listener, err := h.Listen("tcp", ":4100")
	if err != nil {
		return nil, err
	}
	recordSize := 500 // a realistic one
	if s.torn {
		recordSize = 5000 // a kill cuts an append only between pages
	}
	var mu sync.Mutex
	written := time.Time{}
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		key, asked := r.URL.Path[1:], r.URL.Query()
		held, found := values[key]
		if old := asked.Get("old"); asked.Has("old") && (!found || fmt.Sprint(held) != old) {
			w.WriteHeader(http.StatusConflict)
			return
		}
		if asked.Has("new") {
			held, err := strconv.ParseInt(asked.Get("new"), 10, 64)
			if err == nil {
				_, err = fmt.Fprintf(file, "%s=%0*d\n", key, recordSize, held)
			}
			if err == nil && !s.unsynced {
				err = file.Sync()
			}
			if err != nil {
				h.Fail(err)
			}
			if now := h.Now(); !s.timed || now.After(written) {
				values[key], written = held, now
			}
			found = true
		}
		if found {
			_ = json.NewEncoder(w).Encode(cell(&held))
		}
	})}
	go func() { _ = server.Serve(listener) }()
	return func() { _ = server.Close() }, nil
}

func queryStore(ctx context.Context, at string, op workload.Op) (history.Value, error) {
	query := url.Values{}
	switch value := op.Value.(type) {
	case history.Int:
		query.Set("new", fmt.Sprint(value))
	case history.Pair:
		query.Set("old", fmt.Sprint(value[0]))
		query.Set("new", fmt.Sprint(value[1]))
	}
	// net/http repeats a GET when its connection closes, which could apply a change twice.
	request, err := http.NewRequestWithContext(ctx, "POST", at+"/"+op.Key+"?"+query.Encode(), nil)
	if err != nil {
		return nil, Failed(err)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusConflict {
		return nil, ErrMismatch
	}
	var held history.Int
	if err := json.NewDecoder(response.Body).Decode(&held); err != nil {
		return nil, nil
	}
	return held, nil
}

func simulateOnce(t *testing.T, p Plan, start host.Start) (done exactreplay.Outcome, leaked bool) {
	return p.simulateAndKeep(t, start, 0, time.Now())
}

// Catches a simulation that misses an injected bug, or reports one in a correct store.
func TestSimulate(t *testing.T) {
	// The other nodes exist only for faults that need three.
	first := func(ctx context.Context, _ string, op workload.Op) (history.Value, error) {
		return queryStore(ctx, "http://127.77.0.1:4100", op)
	}
	p := Plan{System: &Server{SystemName: "store", Ask: first}, Rate: 50, Duration: 10 * time.Second, Results: t.TempDir()}
	for _, c := range []struct {
		name    string
		store   store
		faults  string
		seeds   uint64 // the time within which a run reaches the verdict
		verdict record.Verdict
	}{
		{"a store that is sound", store{}, "kill-all", 1, record.Pass},
		{"one that does not sync", store{unsynced: true}, "kill-all", 3, record.Violation},
		{"one that takes something torn for a record", store{torn: true}, "kill-all", 50, record.Violation},
		{"a clock that is wrong", store{}, "jump-clock", 1, record.Pass},
		{"a store that trusts it", store{timed: true}, "jump-clock", 20, record.Violation},
	} {
		t.Run(c.name, func(t *testing.T) {
			p.Faults = c.faults
			for p.Seed = 1; ; p.Seed++ {
				done, leaked := simulateOnce(t, p, c.store.start)
				require.Empty(t, done.Error)
				require.False(t, leaked)
				require.NotZero(t, done.Trace)
				if done.Verdict == c.verdict {
					return
				}
				require.Less(t, p.Seed, c.seeds, "%v", done.Reasons)
			}
		})
	}
}

// Catches a leaked goroutine that is not reported, and one that hides the result of its run.
func TestGoroutinesThatAreLeftAreNamed(t *testing.T) {
	p := Plan{System: &Server{SystemName: "store", Ask: queryStore}, Nodes: 1, Faults: "none", Seed: 1, Results: t.TempDir()}
	done, leaked := simulateOnce(t, p, func(h host.Host) (func(), error) {
		go func() { select {} }()
		return store{}.start(h)
	})
	require.True(t, leaked)
	require.Equal(t, record.Pass, done.Verdict, "%v", done.Reasons)
	require.NotZero(t, done.Trace)
	require.Empty(t, done.Report, "it was not kept")
	require.Contains(t, strings.Join(simulated(func(string) bool { return true }), " "), "TestGoroutinesThatAreLeftAreNamed")
}

// Catches a field of the plan that is silently ignored.
func TestPlanForTheWrongFunctionIsRejected(t *testing.T) {
	done, _ := simulateOnce(t, Plan{System: &Server{}, Containers: []string{"redis"}, Results: t.TempDir()},
		store{}.start)
	require.Contains(t, done.Error, "remove Containers")
	_, err := (&Plan{Budget: time.Second}).place(t.Context())
	require.ErrorContains(t, err, "remove Budget")
}

// Catches the test's own directory being mistaken for that of a run that never started.
func TestARunThatCannotBeginKeepsNothing(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, os.WriteFile("mine", nil, 0o600))
	p := Plan{System: &Server{SystemName: "store", Ask: queryStore}, Faults: "slow-fsync", Results: t.TempDir()}
	done, _ := simulateOnce(t, p, store{}.start)
	require.Contains(t, done.Error, "slow-fsync needs")
	require.Empty(t, done.Report)
	require.FileExists(t, "mine")
}

// Catches a report that names no goroutine when virtual time is blocked.
func TestGoroutinesThatBlockVirtualTime(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	var mu sync.Mutex
	mu.Lock()
	for _, c := range []struct {
		state     string
		wait, end func()
	}{
		{"IO wait", func() { _, _ = l.Accept() }, func() { _ = l.Close() }},
		{"sync.Mutex.Lock", mu.Lock, mu.Unlock},
	} {
		synctest.Test(t, func(t *testing.T) {
			go c.wait()
			found := ""
			for tries := 0; tries < 10_000 && !strings.Contains(found, c.state); tries++ {
				runtime.Gosched()
				found = strings.Join(simulated(holdsTime), ", ")
			}
			c.end()
			require.Contains(t, found, "TestGoroutinesThatBlockVirtualTime.func")
			require.Contains(t, found, c.state)
		})
	}
}
