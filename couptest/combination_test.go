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

	"coup/checker/record"
	"coup/host"
	"coup/internal/campaign/exactreplay"
	"coup/nemesis"
	"coup/nemesis/player"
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

// run does a simulated run. Without a script, the schedule chooses the faults.
func (s *sharedStore) run(t *testing.T, faults string, duration time.Duration,
	script ...nemesis.Planned) exactreplay.Outcome {
	s.values = map[string]string{}
	s.applied = map[string]int{}
	s.copies = map[string]map[string]string{}
	p := Plan{Nodes: 3, Faults: faults, Rate: 60, Duration: duration,
		System: &Server{SystemName: "store", Ask: queryStore, Operations: []string{"read", "write"}}}
	order := exactreplay.Order{Seed: 1 + s.seed, Schedule: script, Results: t.TempDir(), Staging: t.TempDir(),
		Epoch: exactreplay.NewEpoch(), InstantSyncs: true}
	defer emptyPools()
	done, _ := p.simulate(t, s.start, order, time.Time{})
	require.Empty(t, done.Error)
	return done
}

// The faults that stop nodes at file operations would only wait for this store's rare ones. One of them stays, because
// it tells the schedule that snapshots can be seen.
const quickDefault = "default,-torn-write,-fail-fsync,-fail-write,-full-disk,-slow-fsync,-kill-all-syncing," +
	"-kill-all-stalled,-stall-leader,-stall-point"

func TestTheDefaultRunNoticesSnapshotsAndCountsItsEpisodes(t *testing.T) {
	done := (&sharedStore{snapshotEvery: 60}).run(t, quickDefault, 40*time.Second)
	require.Equal(t, new(true), done.Scope.Snapshots)
	require.Positive(t, done.Scope.Combinations.Episodes)
}

// The default schedule reacts to the order of goroutines, so one of its runs may miss the bug whatever the seed is.
func TestTheDefaultRunFindsABugThatNeedsThreeConditions(t *testing.T) {
	if os.Getenv("COUP_SEARCHES") == "" {
		t.Skip("its result depends on chance: set COUP_SEARCHES=1")
	}
	for seed := range uint64(16) {
		done := (&sharedStore{snapshotEvery: 60, seedsItself: true, seed: seed}).run(t, quickDefault, 100*time.Second)
		if done.Verdict == record.Violation {
			return
		}
	}
	t.Fatal("no run found the bug")
}

// The entry is from a default run: a follower misses two snapshots, and restarts before it is reconnected.
func TestARecordedEpisodeShowsABugThatNeedsThreeConditions(t *testing.T) {
	entry := nemesis.Planned{ID: 1, Seed: 1, Fault: player.CombinationFault, At: 3 * time.Second, HealAt: 4 * time.Second,
		Script: "isolate follower as victim; load burst; wait until 1168 writes within 4s; crash victim; start victim; " +
			"after 400ms: heal victim; wait until all caught up within 1.5s"}

	done := (&sharedStore{snapshotEvery: 60, seedsItself: true}).run(t, quickDefault, 20*time.Second, entry)
	require.Equal(t, record.Violation, done.Verdict, "%v", done.Reasons)
	require.Contains(t, done.Failures[0].Suspects[0].Text, "in combination")

	done = (&sharedStore{snapshotEvery: 60}).run(t, quickDefault, 20*time.Second, entry)
	require.Equal(t, record.Pass, done.Verdict, "%v", done.Reasons)
}

func TestRandomScriptsPassACorrectStore(t *testing.T) {
	done := (&sharedStore{snapshotEvery: 60}).run(t, player.CombinationFault, 40*time.Second)
	require.Equal(t, record.Pass, done.Verdict, "%v", done.Reasons)
	require.Greater(t, done.Scope.Combinations.Episodes, 1)
}
