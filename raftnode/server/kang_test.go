package server

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/raftnode/api"
	"coup/raftnode/bus"
	"coup/raftnode/raft"
	"coup/raftnode/replica"
)

// kangObjects parses a snapshot as the kang tools do: they require a service with a name and an ident, and, for each
// type, objects by ID.
func kangObjects(t *testing.T, body string) map[string]map[string]map[string]any {
	var whole map[string]json.RawMessage
	require.NoError(t, json.Unmarshal([]byte(body), &whole))
	var service map[string]string
	require.NoError(t, json.Unmarshal(whole["service"], &service))
	require.Equal(t, map[string]string{"name": "raftnode", "component": "node", "ident": "n1", "version": "test"}, service)
	var stats map[string]any
	require.NoError(t, json.Unmarshal(whole["stats"], &stats))
	require.NotEmpty(t, stats["started"])
	var types []string
	require.NoError(t, json.Unmarshal(whole["types"], &types))
	found := map[string]map[string]map[string]any{"stats": {"": stats}}
	for _, kind := range types {
		var objects map[string]map[string]any
		require.NoError(t, json.Unmarshal(whole[kind], &objects), kind)
		require.NotNil(t, objects, kind)
		for id, o := range objects {
			require.NotContains(t, o, kind, "the tools put the ID there, of %s", id)
			require.NotContains(t, o, "origin")
		}
		found[kind] = objects
	}
	return found
}

func TestKangTellsNodesMembersAndStreams(t *testing.T) {
	r := &scripted{state: replica.Status{
		Status: raft.Status{
			ID: "n1", Role: raft.Leader, Term: 7, Leader: "n1", Commit: 5, Applied: 4, LastIndex: 6, Snapshot: 1,
			Configuration: raft.Configuration{
				Voters: []raft.NodeID{"n1", "n2"}, Learners: []raft.NodeID{"n3"}, Addresses: map[raft.NodeID]string{"n2": "h2"},
			},
			Progress: map[raft.NodeID]raft.PeerProgress{"n2": {Match: 3, State: "probe"},
				"n3": {Match: 2, State: "replicate", RecentActive: true}},
		},
		StateHash: 1 << 60, Sessions: 2,
	}}
	_, do := serving(t, r, func(o *Options) {
		o.BusStats = func() bus.Stats { return bus.Stats{Sent: 9, Failed: 1, TimedOut: 2} }
		o.BusPeers = func() []bus.Peer {
			return []bus.Peer{{ID: "n2", Connected: true, Heard: time.Now().Add(-time.Hour), Pending: 1, PendingBytes: 20},
				{ID: "n3", Down: errors.New("no route")}}
		}
	})
	status, body := do("GET", "/kang/snapshot", "")
	require.Equal(t, http.StatusOK, status)
	got := kangObjects(t, body)
	stats := got["stats"][""]
	require.Equal(t, []any{2., 9., 3.}, []any{stats["sessions"], stats["bus_sent"], stats["bus_failed"]})
	require.Equal(t, map[string]map[string]any{"n1": {
		"role": "leader", "term": 7., "leader": "node:n1", "commit": 5., "applied": 4., "last_index": 6., "snapshot": 1.,
		"state_hash_hex": "1000000000000000",
	}}, got["node"])
	require.Equal(t, map[string]map[string]any{
		"n1": {"runs": "node:n1", "part": "voter"},
		"n2": {"runs": "node:n2", "part": "voter", "address": "h2", "match": 3., "state": "probe", "silent": true},
		"n3": {"runs": "node:n3", "part": "learner", "match": 2., "state": "replicate"},
	}, got["member"])
	require.GreaterOrEqual(t, got["stream"]["n1:n2"]["silent_ms"], 3600e3)
	delete(got["stream"]["n1:n2"], "silent_ms")
	require.Equal(t, map[string]map[string]any{
		"n1:n2": {"from": "node:n1", "to": "node:n2", "connected": true, "pending": 1., "pending_bytes": 20.},
		"n1:n3": {"from": "node:n1", "to": "node:n3", "connected": false, "pending": 0.,
			"pending_bytes": 0., "down": "no route"},
	}, got["stream"])
}

// An unhealthy node must still serve the kang snapshot whenever it serves metrics.
func TestKangAnswersWhateverStateTheNodeIsIn(t *testing.T) {
	for name, c := range map[string]struct {
		standing func(replica.Status) (api.Standing, bool)
		want     map[string]any
	}{
		"before it takes part": {
			func(replica.Status) (api.Standing, bool) {
				return api.Standing{Phase: api.PhaseBlank, Waiting: "for n2"}, false
			},
			map[string]any{"phase": "blank", "waiting": "for n2"},
		},
		"its loop has ended": {nil, map[string]any{"silent": "the node is stopping; the request was not started"}},
	} {
		t.Run(name, func(t *testing.T) {
			m, log := NewMetrics(), &records{}
			o := Options{ID: "n1", Version: "test", Loop: NewLoop(m), Metrics: m, Standing: c.standing}
			log.option(&o)
			s := New(o)
			if c.standing == nil {
				require.NoError(t, running(t, o.Loop, &scripted{})())
			}
			for _, path := range []string{"/metrics", "/kang/snapshot"} {
				w := httptest.NewRecorder()
				s.Handler().ServeHTTP(w, httptest.NewRequest("GET", path, nil))
				require.Equal(t, http.StatusOK, w.Code, path)
				if path == "/kang/snapshot" {
					node := kangObjects(t, w.Body.String())["node"]["n1"]
					for k, v := range c.want {
						require.Equal(t, v, node[k])
					}
				}
			}
			require.Empty(t, log.of(t), "nobody waits for a loop that does not turn")
		})
	}
}
