package couptest

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/cluster"
	"coup/host"
	"coup/internal/campaign/exactreplay"
	"coup/nemesis/catalogue"
	"coup/systems"
)

// An electingStore is a cluster of three nodes that share one map. A node that reaches a peer succeeds a leader that
// does not.
type electingStore struct {
	returnedNodeAbstains bool // a node that was cut off takes part in no election
	returnedNodeLags     bool // it applies nothing, and never leads

	mu        sync.Mutex
	values    map[string]string
	leader    string
	term      uint64
	writes    uint64
	applied   map[string]uint64
	connected map[string]bool
	returned  string // the first follower that was cut off; another may be for a moment while the partition changes
	unrouted  int    // the requests for a status that a client would have sent to the real network
}

func (s *electingStore) start(h host.Host) (func(), error) {
	peers, err := h.Listen("tcp", ":4101")
	if err != nil {
		return nil, err
	}
	clients, err := h.Listen("tcp", ":4100")
	if err != nil {
		return nil, err
	}
	go func() {
		for conn, err := peers.Accept(); err == nil; conn, err = peers.Accept() {
			_, _ = conn.Write([]byte{1})
			conn.Close()
		}
	}()
	ctx, stop := context.WithCancel(context.Background())
	go func() {
		for ctx.Err() == nil {
			next := time.After(pingEvery)
			s.beat(h.Name(), reachesPeer(ctx, h))
			<-next
		}
	}()
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.mu.Lock()
		defer s.mu.Unlock()
		key, value := r.URL.Path[1:], r.URL.Query().Get("new")
		switch {
		case !s.connected[h.Name()] || !s.connected[s.leader]:
			panic(http.ErrAbortHandler)
		case value != "":
			s.values[key] = value
			s.writes++
		default:
			fmt.Fprintln(w, s.values[key])
		}
	})}
	go func() { _ = server.Serve(clients) }()
	return func() { stop(); _, _ = server.Close(), peers.Close() }, nil
}

func (s *electingStore) beat(node string, connected bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !connected {
		delete(s.connected, node)
		if s.returned == "" && node != s.leader && s.writes > 0 {
			s.returned = node
		}
		return
	}
	s.connected[node] = true
	lagging := s.returnedNodeLags && s.returned == node
	if !lagging {
		s.applied[node] = s.writes
	}
	blocked := s.returned != "" && s.returnedNodeAbstains
	if !s.connected[s.leader] && !blocked && !lagging {
		s.leader = node
		s.term++
	}
}

func (s *electingStore) status(ctx context.Context, node cluster.Node) (systems.Status, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if ctx.Value(routeKey{}) == nil {
		s.unrouted++
	}
	return systems.Status{Leader: node.Address == s.leader, Term: s.term, Applied: s.applied[node.Address]}, nil
}

func (s *electingStore) run(t *testing.T, faults string) exactreplay.Outcome {
	s.values, s.applied = map[string]string{}, map[string]uint64{}
	s.connected = map[string]bool{}
	p := Plan{Nodes: 3, Faults: faults, Rate: 30, Duration: 12 * time.Second,
		System: &Server{SystemName: "store", Ask: queryStore, Status: s.status, Operations: []string{"read", "write"}}}
	order := exactreplay.Order{Seed: 1, Results: t.TempDir(), Staging: t.TempDir(),
		Epoch: exactreplay.NewEpoch(), InstantSyncs: true}
	defer emptyPools()
	done, _ := p.simulate(t, s.start, order, time.Time{})
	require.Empty(t, done.Error)
	require.Zero(t, s.unrouted)
	return done
}

// Catches a fault that cannot see an election, because its requests leave the simulated network.
func TestAScriptedFaultSeesTheElectionThatItWaitsFor(t *testing.T) {
	for _, fault := range []string{"deposed-candidate", "leader-churn", "late-after-election"} {
		done := new(electingStore).run(t, fault)
		require.NotContains(t, fmt.Sprint(done.Scope.Notes), "failed at the step", fault)
	}
}

func TestAMajorityIsTestedBeforeHealing(t *testing.T) {
	done := new(electingStore).run(t, catalogue.IsolateMinority)
	require.Equal(t, record.Pass, done.Verdict, "%v", done.Reasons)

	for reason, s := range map[string]*electingStore{
		"A connected majority acknowledged no write": {returnedNodeAbstains: true},
		"A connected member did not catch up":        {returnedNodeLags: true},
	} {
		done = s.run(t, catalogue.IsolateMinority)
		require.Equal(t, record.Unavailable, done.Verdict, "%v", done.Reasons)
		require.Contains(t, fmt.Sprint(done.Reasons), reason)
	}
}
