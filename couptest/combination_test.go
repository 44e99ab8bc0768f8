package couptest

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/host"
	"coup/internal/campaign/exactreplay"
)

// A sharedStore is a cluster whose replication is perfect, because its nodes share one map. A node serves while it
// reaches a peer. Only the snapshots touch the disk.
type sharedStore struct {
	snapshotEvery int // writes; 0 means never
	// seedsItself is a bug that needs three conditions. A node that starts, reaches no peer, and has missed writes that
	// the others have already compacted takes its own old data for the truth.
	seedsItself bool
	seed        uint64 // of the run, counted from 0

	mu        sync.Mutex
	values    map[string]string
	writes    int
	compacted int                          // the writes in the latest snapshot
	applied   map[string]int               // by node
	copies    map[string]map[string]string // the values as of applied
}

const (
	pingEvery = 50 * time.Millisecond
	// retainedWrites is how many writes before its snapshot a node can still send to a peer.
	retainedWrites = 30
)

func (s *sharedStore) start(h host.Host) (func(), error) {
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
	var connected atomic.Bool
	var own map[string]string // the data that the bug serves instead; guarded by s.mu
	go func() {
		for beat, snapshot, alone := 0, 0, true; ctx.Err() == nil; beat++ {
			next := time.After(pingEvery)
			connected.Store(reachesPeer(ctx, h))
			alone = alone && !connected.Load()
			s.mu.Lock()
			if s.seedsItself && alone && beat == 0 && s.applied[h.Name()] < s.compacted-retainedWrites {
				own = s.copies[h.Name()]
			} else if connected.Load() {
				s.applied[h.Name()], s.copies[h.Name()] = s.writes, maps.Clone(s.values)
			}
			due := connected.Load() && snapshot < s.compacted
			if due {
				snapshot = s.compacted
			}
			s.mu.Unlock()
			if due {
				if f, err := h.Disk().OpenFile("next", os.O_CREATE|os.O_WRONLY, 0o644); err == nil && f.Close() == nil {
					_ = h.Disk().Rename("next", "snapshot")
				}
			}
			<-next
		}
	}()
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s.mu.Lock()
		defer s.mu.Unlock()
		key, value := r.URL.Path[1:], r.URL.Query().Get("new")
		switch {
		case !connected.Load():
			panic(http.ErrAbortHandler)
		case value != "":
			s.values[key] = value
			if s.writes++; s.snapshotEvery > 0 && s.writes%s.snapshotEvery == 0 {
				s.compacted = s.writes
			}
		case own != nil:
			fmt.Fprintln(w, own[key])
		default:
			fmt.Fprintln(w, s.values[key])
		}
	})}
	go func() { _ = server.Serve(clients) }()
	return func() { stop(); _, _ = server.Close(), peers.Close() }, nil
}

func reachesPeer(ctx context.Context, h host.Host) bool {
	return slices.ContainsFunc(h.Peers(), func(peer string) bool {
		if peer == h.Name() {
			return false
		}
		ctx, cancel := context.WithTimeout(ctx, pingEvery/2)
		defer cancel()
		conn, err := h.Dial(ctx, "tcp", net.JoinHostPort(peer, "4101"))
		if err != nil {
			return false
		}
		defer conn.Close()
		defer context.AfterFunc(ctx, func() { conn.Close() })()
		_, err = io.ReadFull(conn, make([]byte, 1))
		return err == nil
	})
}

func (s *sharedStore) run(t *testing.T, faults string, duration time.Duration) exactreplay.Outcome {
	s.values, s.applied, s.copies = map[string]string{}, map[string]int{}, map[string]map[string]string{}
	done, _ := simulateOnce(t, Plan{Nodes: 3, Faults: faults, Seed: 1 + s.seed, Rate: 60, Duration: duration,
		Results: t.TempDir(),
		System:  &Server{SystemName: "store", Ask: queryStore, Operations: []string{"read", "write"}}}, s.start)
	require.Empty(t, done.Error)
	return done
}

// The faults that stop nodes at file operations would only wait for this store's rare ones. One of them stays, because
// it tells the schedule that snapshots can be seen.
const quickDefault = "default,-torn-write,-fail-fsync,-fail-write,-full-disk,-slow-fsync,-kill-all-syncing," +
	"-kill-all-stalled,-stall-leader,-stall-point"

// findSeeding returns the first run that shows the bug seedsItself. Only some variants of its three conditions do.
func findSeeding(t *testing.T, faults string) (done exactreplay.Outcome) {
	for seed := uint64(0); seed < 16 && done.Verdict != checker.Violation; seed++ {
		done = (&sharedStore{snapshotEvery: 60, seedsItself: true, seed: seed}).run(t, faults, 100*time.Second)
	}
	require.Equal(t, checker.Violation, done.Verdict, "%v", done.Reasons)
	return done
}

func TestTheDefaultRunFindsABugThatNeedsThreeConditions(t *testing.T) {
	done := findSeeding(t, quickDefault)
	require.Nil(t, done.Scope.Combinations, "it needs no steering")
	require.Equal(t, new(true), done.Scope.Snapshots)
}

func TestASuspectNamesTheConditionsOfACombination(t *testing.T) {
	done := findSeeding(t, "combination=lagging+restarted+snapshotted")
	require.Regexp(t, `in combination\).* was partitioned .* had just restarted.* had made a snapshot`,
		done.Failures[0].Suspects[0].Text)
}

func TestCombinationsReachEveryTripleOfACorrectStore(t *testing.T) {
	done := (&sharedStore{snapshotEvery: 60}).run(t, quickDefault+",combination", 100*time.Second)
	require.Equal(t, checker.Pass, done.Verdict, "%v", done.Reasons)
	require.Equal(t, []string{"lagging", "restarted", "snapshotted", "held-request"}, done.Scope.Combinations.Conditions)
	require.Len(t, done.Scope.Combinations.Reached, 6+4)
}

func TestANamedCombinationNeedsAllOfItsConditions(t *testing.T) {
	done := (&sharedStore{seedsItself: true}).run(t, "combination=lagging+restarted+snapshotted", 20*time.Second)
	require.Equal(t, checker.Inconclusive, done.Verdict)
	require.Contains(t, fmt.Sprint(done.Reasons), "observed only lagging+restarted")
	require.Equal(t, []string{"lagging+restarted"}, slices.Collect(maps.Keys(done.Scope.Combinations.Reached)))

	done = (&sharedStore{}).run(t, "combination=lagging+restarted", 20*time.Second)
	require.Equal(t, checker.Pass, done.Verdict, "%v", done.Reasons)
}
