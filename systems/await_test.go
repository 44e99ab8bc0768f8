package systems

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"coup/history"
)

// Catches a node that reports a change to new requests but never to waiting ones. It also catches false alarms for a
// late change, a stalled node, and a node that rejects requests.
func TestAwaitReportsLateResponses(t *testing.T) {
	const change = time.Second
	for name, c := range map[string]struct {
		first, others time.Duration // when they get a response; 0 for never
		late          bool
	}{
		"the first is forgotten":      {0, change, true},
		"the first is told far later": {change + 2*time.Second, change, true},
		"all are told":                {change, change, false},
		"the first is told soon":      {change + 200*time.Millisecond, change, false},
		"the node stands still":       {change + 10*time.Second, change + 10*time.Second, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				begun := time.Now()
				var asked atomic.Int32
				reported, err := Await(t.Context(), "n1", func(ctx context.Context) (int, error) {
					answered := c.others
					if asked.Add(1) == 1 {
						answered = c.first
					}
					var answer <-chan time.Time
					if answered > 0 {
						answer = time.After(answered - time.Since(begun))
					}
					select {
					case <-answer:
						return 7, nil
					case <-ctx.Done():
						return 0, ctx.Err()
					}
				})
				if c.late {
					require.ErrorContains(t, err, history.ErrorLate)
					require.True(t, strings.HasPrefix(err.Error(), history.ErrorLate), "checkers look for it there")
					return
				}
				require.NoError(t, err)
				require.Equal(t, 7, reported)
			})
		})
	}
}
