package raftnode

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"coup/history"
	"coup/raftnode/api"
	"coup/raftnode/client"
	"coup/workload"
)

// sparing reports one entry at a time to watchers, as the API allows.
type sparing struct {
	Nodes
	applied uint64
}

func (s sparing) Changes(_ context.Context, _ string, _ client.Range, after uint64) (api.Changes, error) {
	next := min(after+1, s.applied)
	return api.Changes{Changes: []api.KeyChange{{Key: "k", Value: "7", Revision: next}}, Revision: next, Index: s.applied},
		nil
}

// Catches a watcher that falls further and further behind when a node reports one entry at a time, which makes the node
// appear unresponsive.
func TestAWatcherCatchesUp(t *testing.T) {
	reported := watcher{registers{sparing{applied: 50}}}.Do(t.Context(),
		workload.Op{F: history.Watch, Key: "k", Value: history.Int(11)})
	require.Equal(t, history.OK, reported.Type)
	require.Equal(t, uint64(50), reported.Revision)
	require.Equal(t, 40, strings.Count(fmt.Sprint(reported.Value), ",7]"))
}
