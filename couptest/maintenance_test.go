package couptest

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker/record"
	"coup/cluster"
	"coup/history"
	"coup/host"
	"coup/internal/campaign/exactreplay"
	"coup/nemesis/strategy"
	"coup/workload"
)

// rewritingStore is a single-node store that rewrites its log at every start, and on a request for the key "compact".
type rewritingStore struct {
	unsynced bool          // a requested compaction removes the old log, and leaves the sync of the new one to the next write
	delay    time.Duration // if set, it begins so long after the request has returned
}

func (s rewritingStore) start(h host.Host) (func(), error) {
	log, err := h.Disk().OpenFile("log", os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return nil, err
	}
	values := map[string]string{}
	for lines := bufio.NewScanner(log); lines.Scan(); {
		if words := strings.Fields(lines.Text()); len(words) == 3 && !strings.Contains(lines.Text(), "\x00") {
			values[words[0]] = words[1]
		}
	}
	compact := func(synced bool) error {
		next, err := h.Disk().OpenFile("next", os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o644)
		if err != nil {
			return err
		}
		var text []byte
		for key, value := range values {
			text = fmt.Appendln(text, key, value, ".")
		}
		if _, err = next.Write(text); err == nil && synced {
			err = next.Sync()
		} else if err == nil {
			err = h.Disk().Remove("log")
		}
		if err != nil {
			return err
		}
		if err := h.Disk().Rename("next", "log"); err != nil {
			return err
		}
		log = next
		dir, err := h.Disk().OpenFile(".", os.O_RDONLY, 0)
		if err != nil {
			return err
		}
		return dir.Sync()
	}
	if err := compact(true); err != nil {
		return nil, err
	}
	listener, err := h.Listen("tcp", ":4100")
	if err != nil {
		return nil, err
	}
	var mu sync.Mutex
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		var err error
		key, value := r.URL.Path[1:], r.URL.Query().Get("new")
		if key == "compact" && s.delay > 0 {
			time.AfterFunc(s.delay, func() {
				mu.Lock()
				defer mu.Unlock()
				_ = compact(!s.unsynced) // it fails only if the power is off
			})
		} else if key == "compact" {
			err = compact(!s.unsynced)
		} else if value != "" {
			_, err = fmt.Fprintln(log, key, value, ".")
			if err = errors.Join(err, log.Sync()); err == nil {
				values[key] = value
			}
		}
		if err != nil {
			panic(http.ErrAbortHandler) // the power is off
		}
		fmt.Fprintln(w, values[key])
	})}
	go func() { _ = server.Serve(listener) }()
	return func() { _ = server.Close() }, nil
}

func compactStore(ctx context.Context, at cluster.Node, _ []cluster.Node) error {
	_, err := queryStore(ctx, at.ClientURL, workload.Op{F: history.Read, Key: "compact"})
	return err
}

func (s rewritingStore) run(t *testing.T, faults string, m Maintenance) exactreplay.Outcome {
	return s.runFor(t, 20*time.Second, faults, m)
}

func (s rewritingStore) runFor(t *testing.T, duration time.Duration, faults string, m Maintenance) exactreplay.Outcome {
	done, _ := simulateOnce(t, Plan{Nodes: 1, Faults: faults, Seed: 1, Rate: 30, Duration: duration,
		Results: t.TempDir(), System: &Server{SystemName: "store", Ask: queryStore, Operations: []string{"read", "write"},
			Maintenance: []Maintenance{m}}}, s.start)
	require.Empty(t, done.Error)
	return done
}

func TestMaintenanceRevealsAnUnsyncedCompaction(t *testing.T) {
	done := rewritingStore{unsynced: true}.run(t, "compact+idle-kill", Maintenance{Name: "compact", Do: compactStore})
	require.Equal(t, record.Violation, done.Verdict, "%v", done.Reasons)
	require.Contains(t, done.Failures[0].Suspects[0].Text, "n1 ran compact with the clients stopped")
}

func TestMaintenanceThatIsSometimesRefusedPasses(t *testing.T) {
	var calls atomic.Int32
	done := rewritingStore{}.run(t, "compact,-compact+stall,-compact+crash-point", Maintenance{Name: "compact",
		Do: func(ctx context.Context, at cluster.Node, nodes []cluster.Node) error {
			if calls.Add(1)%2 == 1 {
				return Failed(errors.New("busy"))
			}
			return compactStore(ctx, at, nodes)
		}})
	require.Equal(t, record.Pass, done.Verdict, "%v", done.Reasons)
	require.Subset(t, done.Scope.Injected, []string{"compact+load", "compact+idle-kill"})
}

func TestMaintenanceThatNeverSucceedsIsNotTested(t *testing.T) {
	done := rewritingStore{}.run(t, "compact", Maintenance{Name: "compact",
		Do: func(context.Context, cluster.Node, []cluster.Node) error { return errors.New("no such command") }})
	require.Equal(t, record.Inconclusive, done.Verdict, "%v", done.Reasons)
	require.Empty(t, done.Scope.Injected)
	require.Contains(t, strings.Join(done.Scope.Notes, " "), "no such command")
}

// Catches a fault that counts as tested on the strength of the call that only measures the operation.
func TestAFaultThatIsAimedAtARefusedCallIsNotTested(t *testing.T) {
	var last time.Time
	done := rewritingStore{}.run(t, "compact+crash-point", Maintenance{Name: "compact",
		Do: func(ctx context.Context, at cluster.Node, nodes []cluster.Node) error {
			if time.Since(last) < time.Second {
				return Failed(errors.New("too soon"))
			}
			last = time.Now()
			return compactStore(ctx, at, nodes)
		}})
	require.Equal(t, record.Inconclusive, done.Verdict, "%v", done.Reasons)
	require.Contains(t, fmt.Sprint(done.Reasons), "that call was refused: too soon")
}

func TestMaintenanceThatStopsWorkingIsReported(t *testing.T) {
	var calls atomic.Int32
	done := rewritingStore{}.run(t, "compact+idle-kill", Maintenance{Name: "compact",
		Do: func(ctx context.Context, at cluster.Node, nodes []cluster.Node) error {
			if calls.Add(1) > 4 {
				return Failed(errors.New("the lock file exists"))
			}
			return compactStore(ctx, at, nodes)
		}})
	require.Equal(t, record.Unavailable, done.Verdict, "%v", done.Reasons)
	require.Regexp(t, "compact stopped working.*the lock file exists", fmt.Sprint(done.Reasons))
	require.Equal(t, "maintenance compact stopped working", done.Failures[0].Signature)
}

func TestMaintenanceWithoutAnEffectIsNotTested(t *testing.T) {
	ignored := Maintenance{Name: "compact", Do: func(context.Context, cluster.Node, []cluster.Node) error { return nil }}
	const few = "default,-combination,-crash-point,-disk,-clock" // these could use up the time before maintenance
	for faults, want := range map[string]record.Verdict{
		few + ",compact": record.Inconclusive, few: record.Pass,
	} {
		done := rewritingStore{}.runFor(t, time.Minute, faults, ignored)
		require.Equal(t, want, done.Verdict, "%v", done.Reasons)
		require.NotContains(t, fmt.Sprint(done.Scope.Injected), "compact")
		require.Contains(t, strings.Join(done.Scope.Notes, " "), "no visible effect")
	}
}

func TestMaintenanceThatLosesItsEffectIsReported(t *testing.T) {
	for _, faults := range []string{"compact+idle-kill", "compact+load"} {
		var calls atomic.Int32
		done := rewritingStore{}.run(t, faults, Maintenance{Name: "compact",
			Do: func(ctx context.Context, at cluster.Node, nodes []cluster.Node) error {
				if calls.Add(1) > 4 {
					return nil
				}
				return compactStore(ctx, at, nodes)
			}})
		require.Equal(t, record.Inconclusive, done.Verdict, "%v", done.Reasons)
		require.Contains(t, fmt.Sprint(done.Reasons), "no longer had a visible effect")
		require.Contains(t, fmt.Sprint(done.Scope.Notes), "not tested to the end")
	}
}

func TestCrashesAreAimedAtBackgroundWork(t *testing.T) {
	for unsynced, want := range map[bool]record.Verdict{true: record.Violation, false: record.Pass} {
		done := rewritingStore{unsynced: unsynced, delay: 700 * time.Millisecond}.
			run(t, "compact+idle-kill", Maintenance{Name: "compact", Do: compactStore})
		require.Equal(t, want, done.Verdict, "%v", done.Reasons)
	}
}

// Catches a last fault that breaks an operation which no later fault calls.
func TestMaintenanceIsCalledAfterTheLastRestart(t *testing.T) {
	for seed := uint64(1); seed <= 3; seed++ {
		var compacted atomic.Bool // since the latest start
		compact := Maintenance{Name: "compact", Do: func(ctx context.Context, at cluster.Node, nodes []cluster.Node) error {
			compacted.Store(true)
			return compactStore(ctx, at, nodes)
		}}
		plan := Plan{Nodes: 1, Faults: "compact+load,kill-all", Seed: seed, Rate: 30, Duration: 20 * time.Second,
			Results: t.TempDir(), System: &Server{SystemName: "store", Ask: queryStore,
				Operations: []string{"read", "write"}, Maintenance: []Maintenance{compact}}}
		done, _ := simulateOnce(t, plan, func(h host.Host) (func(), error) {
			compacted.Store(false)
			return rewritingStore{}.start(h)
		})
		require.Equal(t, record.Pass, done.Verdict, "%v", done.Reasons)
		require.True(t, compacted.Load())
	}
}

// The run has only one fault, so that the schedule has time for the strategy in any order.
func TestACustomStrategyIsPlayed(t *testing.T) {
	var played atomic.Bool
	p := singleNode(t, "compact+load")
	p.Duration = 30 * time.Second
	p.System = &Server{SystemName: "store", Ask: queryStore, Operations: []string{"read", "write"},
		Maintenance: []Maintenance{{Name: "compact", Do: compactStore}},
		CustomStrategies: []strategy.Strategy{{Name: "mine", Share: 1000, First: []strategy.Move{{Fault: p.Faults}},
			Episode: func(_ strategy.Dice, first strategy.Move) []strategy.Move {
				played.Store(true)
				return []strategy.Move{first}
			}}}}
	done, _ := simulateOnce(t, p, rewritingStore{}.start)
	require.Equal(t, record.Pass, done.Verdict, "%s %v", done.Error, done.Reasons)
	require.True(t, played.Load())
}
