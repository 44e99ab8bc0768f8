package client_test

import (
	"bytes"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/raftnode/client"
	"coup/raftnode/server"
)

// lines is a log that a test can read while it is being written.
type lines struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *lines) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(line)
}

func (l *lines) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// If a request's outcome is unknown, the caller can look it up by its ID in the node's log. Catches a client and a node
// that use different IDs, and two requests with the same ID.
func TestErrorsNameTheRequestInTheNodesLog(t *testing.T) {
	byEveryWay(t, func(t *testing.T, scheme string) {
		log := &lines{}
		_, c := one(t, scheme, func(o *server.Options) {
			o.RequestTimeout, o.Logger = 300*time.Millisecond, slog.New(slog.NewTextHandler(log, nil))
		})
		named := make(map[string]bool)
		for range 2 {
			_, err := c.Write(t.Context(), "n1", "k", "v")
			var failed *client.Error
			require.ErrorAs(t, err, &failed)
			require.Contains(t, err.Error(), "request "+failed.RequestID)
			require.Eventually(t, func() bool {
				return strings.Contains(log.String(), " request="+failed.RequestID+" ")
			}, 10*time.Second, time.Millisecond)
			named[failed.RequestID] = true
		}
		require.Len(t, named, 2)
		require.Contains(t, log.String(), "proposed as entry 7 of term 3")
	})
}
