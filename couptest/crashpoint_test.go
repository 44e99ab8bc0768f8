package couptest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"coup/checker"
	"coup/checker/record"
	"coup/cluster"
	"coup/host"
	"coup/internal/campaign/exactreplay"
	"coup/internal/judge"
	"coup/internal/results/rundir"
	"coup/nemesis"
	"coup/nemesis/crashfault"
	"coup/systems"
)

// compactingStore is a key-value store that appends to a log, and rewrites the log from time to time. Its bugs show
// only if the power fails between two particular calls.
type compactingStore struct {
	removesFirst bool // it removes the old log before it renames the new one
	halfInit     bool // it takes an existing directory as proof that the log exists

	mu     sync.Mutex
	host   host.Host
	log    host.File
	values map[string]string
	writes int
}

func (s *compactingStore) check(err error) {
	if err != nil {
		s.host.Fail(err)
	}
}

func (s *compactingStore) open(name string, flags int) host.File {
	file, err := s.host.Disk().OpenFile(name, flags, 0o644)
	s.check(err)
	return file
}

func (s *compactingStore) append(to host.File, key, value string) {
	_, err := fmt.Fprintf(to, "%s=%s\n", key, value)
	s.check(err)
}

func (s *compactingStore) compact() {
	next := s.open("data/next", os.O_CREATE|os.O_TRUNC|os.O_WRONLY)
	for key, value := range s.values {
		s.append(next, key, value)
	}
	s.check(next.Sync())
	if s.removesFirst && s.writes > 0 {
		s.check(s.host.Disk().Remove("data/log"))
	}
	s.check(s.host.Disk().Rename("data/next", "data/log"))
	s.check(s.open("data", os.O_RDONLY).Sync())
	fmt.Fprintln(s.host.Log(), "compacted the log to", len(s.values), "keys")
	s.log = next
}

func (s *compactingStore) start(h host.Host) (func(), error) {
	s = &compactingStore{removesFirst: s.removesFirst, halfInit: s.halfInit, host: h, values: map[string]string{}}
	_, missing := h.Disk().ReadDir("data")
	s.check(h.Disk().MkdirAll("data", 0o755))
	old, err := h.Disk().OpenFile("data/log", os.O_RDONLY, 0)
	if err == nil {
		text, err := io.ReadAll(old)
		s.check(err)
		for line := range strings.Lines(string(text)) {
			key, value, _ := strings.Cut(line, "=")
			value, whole := strings.CutSuffix(value, "\n")
			if _, err := strconv.Atoi(value); err == nil && whole {
				s.values[key] = value
			}
		}
	} else if !errors.Is(err, fs.ErrNotExist) || s.halfInit && missing == nil {
		return nil, err
	}
	s.compact()
	listener, err := h.Listen("tcp", ":4100")
	if err != nil {
		return nil, err
	}
	server := &http.Server{Handler: s}
	go func() { _ = server.Serve(listener) }()
	return func() { _ = server.Close() }, nil
}

func (s *compactingStore) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	key, query := r.URL.Path[1:], r.URL.Query()
	if query.Has("old") && s.values[key] != query.Get("old") {
		w.WriteHeader(http.StatusConflict)
		return
	}
	if query.Has("new") {
		s.append(s.log, key, query.Get("new"))
		s.check(s.log.Sync())
		s.values[key] = query.Get("new")
		if s.writes++; s.writes%20 == 0 {
			s.compact()
		}
	}
	fmt.Fprint(w, s.values[key])
}

// simulateCrashes runs a single node of the store.
func simulateCrashes(t *testing.T, s *compactingStore, faults string,
	duration time.Duration) (exactreplay.Outcome, string) {
	t.Helper()
	p := Plan{System: &Server{SystemName: "store", Ask: queryStore}, Nodes: 1, Faults: faults, Seed: 1, Rate: 50,
		Duration: duration, Results: t.TempDir()}
	done, _ := p.simulate(t, s.start, exactreplay.Order{Staging: t.TempDir(), Results: p.Results}, time.Time{})
	require.Empty(t, done.Error)
	var text strings.Builder
	for _, reason := range done.Reasons {
		fmt.Fprintln(&text, reason.Text, reason.Details)
	}
	if verdict, err := rundir.LoadVerdict(filepath.Dir(done.Report)); err == nil {
		for _, failure := range verdict.DistinctFailures {
			for _, suspect := range failure.Suspects {
				fmt.Fprintln(&text, suspect.Text)
			}
		}
	}
	return done, text.String()
}

func TestTheCrashPointSearchFindsWhatRandomKillsMiss(t *testing.T) {
	buggy := &compactingStore{removesFirst: true}
	done, text := simulateCrashes(t, buggy, "kill-all", time.Minute)
	require.Equal(t, record.Pass, done.Verdict, text)
	done, text = simulateCrashes(t, &compactingStore{}, "crash-point", 90*time.Second)
	require.Equal(t, record.Pass, done.Verdict, text)

	done, text = simulateCrashes(t, buggy, "crash-point=load", 90*time.Second)
	require.Equal(t, record.Violation, done.Verdict, text)
	verdict, err := rundir.LoadVerdict(filepath.Dir(done.Report))
	require.NoError(t, err)
	require.Contains(t, verdict.DistinctFailures[0].Suspects[0].Text, "n1 ")
	require.NotEmpty(t, verdict.DistinctFailures[0].Suspects[0].Repeat)

	// The record of the hit is enough to repeat it.
	info, events, err := rundir.LoadFaults(filepath.Dir(done.Report))
	require.NoError(t, err)
	var fatal *nemesis.CrashPoint
	i := slices.IndexFunc(events, func(e nemesis.Event) bool {
		return slices.ContainsFunc(e.CrashPoint.Chain(), func(c *nemesis.CrashPoint) bool {
			fatal = c
			return c.Hit != nil && c.Hit.Point == "unlink data/log"
		})
	})
	require.GreaterOrEqual(t, i, 0)
	schedule, err := nemesis.Schedule(events, info.Timeline.Load, time.Minute)
	require.NoError(t, err)
	require.True(t, slices.ContainsFunc(schedule, func(p nemesis.Planned) bool {
		return p.CrashHits.Install == events[i].CrashPoint || p.CrashHits.Recovery == events[i].CrashPoint
	}))
	done, text = simulateCrashes(t, buggy, crashfault.Spell(fatal), 15*time.Second)
	require.Equal(t, record.Violation, done.Verdict, text)
}

// A pass implies that the point was hit, because the run is inconclusive otherwise.
func TestNamedCrashPoints(t *testing.T) {
	for _, c := range []struct {
		faults   string
		store    *compactingStore
		verdict  record.Verdict
		wantText string
	}{
		{"kill@unlink log=names", &compactingStore{removesFirst: true}, record.Violation, "unlink data/log"},
		{"kill@unlink log=process", &compactingStore{removesFirst: true}, record.Violation, ""},
		{"kill@unlink log=before", &compactingStore{removesFirst: true}, record.Pass, ""},
		{"kill@log compacted the", &compactingStore{}, record.Pass, ""},
		{"fail@fsync next=load", &compactingStore{}, record.Pass, ""},
		{"pause@rename *=load", &compactingStore{}, record.Pass, ""},
		{"kill@rename date/*", &compactingStore{}, record.Inconclusive, `closest ones seen are "rename data/next to`},
		{"kill@mkdir data=first-start+names", &compactingStore{}, record.Pass, ""},
		{"kill@mkdir other=first-start", &compactingStore{}, record.Inconclusive, `closest ones seen are "mkdir data"`},
		{"crash-point=first-start", &compactingStore{halfInit: true}, record.Unavailable, "during the first start"},
	} {
		t.Run(c.faults, func(t *testing.T) {
			done, text := simulateCrashes(t, c.store, c.faults, 12*time.Second)
			require.Equal(t, c.verdict, done.Verdict, text)
			require.Contains(t, text, c.wantText)
		})
	}
}

// Catches a bug in the first start that hides all points after it, and a failure that is reported without its cause.
func TestTheSearchOfFirstStartsContinuesPastABug(t *testing.T) {
	done, text := simulateCrashes(t, &compactingStore{halfInit: true}, "crash-point=first-start", 12*time.Second)
	require.Equal(t, record.Unavailable, done.Verdict, text)
	require.Equal(t, 3, strings.Count(text, "during the first start"), text)
	require.Contains(t, text, "data/log")

	// The disks were emptied after each failure, so the evidence must have been copied before.
	dir := filepath.Dir(done.Report)
	verdict, err := rundir.LoadVerdict(dir)
	require.NoError(t, err)
	first := verdict.DistinctFailures[0]
	require.True(t, first.Suspects[0].FirstStart)
	require.NotEmpty(t, first.Data, "%+v", verdict.Scope.Notes)
	require.Equal(t, "nodes/n1/data-after-start", first.Data[0])
	require.DirExists(t, filepath.Join(dir, first.Data[0]))
	require.Contains(t, first.Proof[0], first.Suspects[0].Repeat[0], "the last hit must be offered")
}

// setUpOnce is a system whose connection sets the cluster up when it first sees a node, as NATS's creates its stream.
type setUpOnce struct {
	*Server
	setUps *atomic.Int32
}

type setUpConnection struct {
	systems.Connection
	setUp func()
}

func (s setUpOnce) Connect(o systems.Settings, nodes func() []cluster.Node) (systems.Connection, error) {
	c, err := s.Server.Connect(o, nodes)
	return setUpConnection{c, sync.OnceFunc(func() { s.setUps.Add(1) })}, err
}

func (c setUpConnection) Observe(ctx context.Context, node cluster.Node) record.Observation {
	c.setUp()
	return c.Connection.Observe(ctx, node)
}

// Each first start begins on empty disks, so a connection that has set up the previous cluster would leave it unusable.
func TestEachFirstStartIsSetUpAgain(t *testing.T) {
	system := setUpOnce{&Server{SystemName: "store", Ask: queryStore}, new(atomic.Int32)}
	p := Plan{System: system, Nodes: 1, Faults: "kill@mkdir data=first-start", Seed: 1, Duration: 12 * time.Second,
		Results: t.TempDir()}
	done, _ := p.simulate(t, new(compactingStore).start, exactreplay.Order{Staging: t.TempDir(), Results: p.Results},
		time.Time{})
	require.Equal(t, record.Pass, done.Verdict, "%s %v", done.Error, done.Reasons)
	require.EqualValues(t, 4, system.setUps.Load(), "one for the original cluster, and one for each of three first starts")
}

// The checkers see no fault of a first start, but the verdict must not claim that none was injected.
func TestTheScopeListsTheFaultsOfFirstStarts(t *testing.T) {
	done, text := simulateCrashes(t, &compactingStore{halfInit: true}, "crash-point=first-start", 12*time.Second)
	require.NotEmpty(t, done.Report, text)
	_, evidence, err := judge.Load(filepath.Dir(done.Report))
	require.NoError(t, err)
	require.Empty(t, evidence.Faults)
	require.Equal(t, []string{"crash-point"}, checker.Check(t.Context(), evidence, checker.Options{}).Scope.Injected)
}
