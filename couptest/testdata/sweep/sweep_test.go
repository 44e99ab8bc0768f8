// Package sweep has the tests that TestSweepOutside gives to coup sweep. Most of them are meant to fail.
package sweep

import (
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"strconv"
	"sync"
	"testing"
	"time"

	"coup/couptest"
	"coup/history"
	"coup/host"
	"coup/workload"
)

// simulate tests a store whose nodes share their values, which survive a crash unless VOLATILE is set. background runs
// in a goroutine of each node.
func simulate(t *testing.T, nodes int, faults string, background func(ctx context.Context, h host.Host)) {
	values := map[string]string{}
	var mu sync.Mutex
	start := func(h host.Host) (func(), error) {
		mu.Lock()
		defer mu.Unlock()
		if os.Getenv("VOLATILE") != "" {
			clear(values)
		}
		listener, err := h.Listen("tcp", ":4100")
		if err != nil {
			return nil, err
		}
		server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			mu.Lock()
			defer mu.Unlock()
			if value := r.FormValue("value"); value != "" {
				values[r.URL.Path] = value
			}
			io.WriteString(w, values[r.URL.Path])
		})}
		ctx, cancel := context.WithCancel(context.Background())
		go server.Serve(listener)
		go background(ctx, h)
		return func() { cancel(); server.Close() }, nil
	}
	server := &couptest.Server{SystemName: "store", Ask: perform, Operations: []string{"read", "write"}}
	couptest.Simulate(t, couptest.Plan{System: server, Nodes: nodes, Faults: faults, Duration: 15 * time.Second,
		Seed: 1, Results: os.Getenv("RESULTS"), Budget: time.Millisecond}, start)
}

func perform(ctx context.Context, url string, op workload.Op) (history.Value, error) {
	if url += "/" + op.Key; op.F == history.Write {
		url += fmt.Sprint("?value=", op.Value)
	}
	request, _ := http.NewRequestWithContext(ctx, http.MethodPost, url, nil)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || len(body) == 0 {
		return nil, err
	}
	value, err := strconv.Atoi(string(body))
	return history.Int(value), err
}

func idle(context.Context, host.Host) {}

func TestRestart(t *testing.T) {
	t.Parallel()
	simulate(t, 1, "kill-all", idle)
}

func TestTwoCalls(t *testing.T) {
	simulate(t, 1, "none", idle)
	simulate(t, 1, "kill-all", idle)
}

func brokenInvariant() { panic("my invariant") }

func TestPanic(t *testing.T) {
	simulate(t, 1, "none", func(context.Context, host.Host) { time.AfterFunc(5*time.Second, brokenInvariant) })
}

func TestExit(t *testing.T) {
	simulate(t, 1, "none", func(context.Context, host.Host) {
		time.Sleep(5 * time.Second)
		log.Fatal("my last words")
	})
}

// TestPause fails only if a pause stops the node's timers.
func TestPause(t *testing.T) {
	simulate(t, 3, "pause", func(ctx context.Context, _ host.Host) {
		for ctx.Err() == nil {
			before := time.Now()
			if time.Sleep(10 * time.Millisecond); time.Since(before) > 500*time.Millisecond {
				panic("overslept")
			}
		}
	})
}
