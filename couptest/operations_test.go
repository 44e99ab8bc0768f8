package couptest

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/history"
	"coup/host"
	"coup/systems"
	"coup/workload"
)

// listenOnly starts a node that accepts connections and does nothing else.
func listenOnly(h host.Host) (func(), error) {
	listener, err := h.Listen("tcp", ":4100")
	if err != nil {
		return nil, err
	}
	server := &http.Server{Handler: http.NotFoundHandler()}
	go func() { _ = server.Serve(listener) }()
	return func() { _ = server.Close() }, nil
}

// storeWithoutCAS returns the client of a store that has no compare-and-set. The client keeps the data itself.
func storeWithoutCAS(bug string) func(context.Context, string, workload.Op) (history.Value, error) {
	var mu sync.Mutex
	current, previous := map[string]history.Value{}, map[string]history.Value{}
	return func(_ context.Context, _ string, op workload.Op) (history.Value, error) {
		time.Sleep(time.Millisecond)
		mu.Lock()
		defer mu.Unlock()
		_, text := systems.Strings(op)
		switch {
		case op.F == history.CAS:
			panic("the client has not declared cas")
		case op.F == history.Read && bug == "stale reads" && op.Node == "n2":
			return previous[op.Key], nil
		case op.F == history.Read:
			return current[op.Key], nil
		case op.F == history.Delete && bug == "refuses deletes":
			return nil, Failed(errors.ErrUnsupported)
		case len(text) > 4096 && bug == "refuses large values":
			return nil, Failed(io.ErrShortBuffer)
		case op.F == history.Delete && bug != "ignores deletes":
			delete(current, op.Key)
		case op.F == history.Write && bug == "truncates values":
			current[op.Key] = history.Text(text[:min(len(text), 4096)])
		case op.F == history.Write:
			previous[op.Key], current[op.Key] = current[op.Key], history.Text(text)
		}
		return nil, nil
	}
}

func TestAStoreIsTestedWithTheOperationsItDeclares(t *testing.T) {
	for bug, want := range map[string]record.Verdict{
		"":                     record.Pass,
		"stale reads":          record.Violation,
		"ignores deletes":      record.Violation,
		"truncates values":     record.Violation,
		"refuses deletes":      record.Inconclusive,
		"refuses large values": record.Inconclusive, // it may be an undeclared limit
	} {
		server := &Server{SystemName: "store", Ask: storeWithoutCAS(bug),
			Operations: []string{"read", "write", "delete", "large-values"}}
		done, _ := simulateOnce(t, Plan{System: server, Faults: "none", Seed: 1, Rate: 50, Duration: 10 * time.Second,
			Results: t.TempDir()}, listenOnly)
		require.Equal(t, want, done.Verdict, "%q: %s %v", bug, done.Error, done.Reasons)
	}
}
