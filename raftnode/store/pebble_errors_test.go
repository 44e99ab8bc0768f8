package store

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/stretchr/testify/require"

	"coup/raftnode/faultfs"
	"coup/raftnode/fsm"
	"coup/raftnode/raft"
)

// operations maps each kind of file operation that can fail to a predicate that selects it.
var operations = map[string]func(op errorfs.Op) bool{
	"create":     kinds(errorfs.OpCreate),
	"write":      kinds(errorfs.OpFileWrite, errorfs.OpFileWriteAt),
	"sync":       kinds(errorfs.OpFileSync, errorfs.OpFileSyncData, errorfs.OpFileSyncTo),
	"dirsync":    func(op errorfs.Op) bool { return op.Kind == errorfs.OpFileSync && op.Path == "/data" },
	"open":       kinds(errorfs.OpOpen),
	"open dir":   kinds(errorfs.OpOpenDir),
	"read":       kinds(errorfs.OpFileRead, errorfs.OpFileReadAt),
	"rename":     kinds(errorfs.OpRename),
	"reuse":      kinds(errorfs.OpReuseForWrite),
	"link":       kinds(errorfs.OpLink),
	"remove":     kinds(errorfs.OpRemove),
	"list":       kinds(errorfs.OpList),
	"stat":       kinds(errorfs.OpStat, errorfs.OpFileStat),
	"make a dir": kinds(errorfs.OpMkdirAll),
	"lock":       kinds(errorfs.OpLock),
	"manifest":   ofFile("MANIFEST", errorfs.OpFileWrite, errorfs.OpFileSync, errorfs.OpFileSyncData),
	"table":      ofFile(".sst", errorfs.OpCreate, errorfs.OpFileWrite, errorfs.OpFileSync, errorfs.OpFileSyncData),
	"run": ofFile(runSuffix, errorfs.OpCreate, errorfs.OpFileWrite, errorfs.OpFileSync,
		errorfs.OpLink, errorfs.OpRemove),
	"any":             func(errorfs.Op) bool { return true },
	"any that writes": func(op errorfs.Op) bool { return op.Kind.ReadOrWrite() == errorfs.OpIsWrite },
}

func kinds(all ...errorfs.OpKind) func(errorfs.Op) bool {
	return func(op errorfs.Op) bool { return slices.Contains(all, op.Kind) }
}

func ofFile(part string, all ...errorfs.OpKind) func(errorfs.Op) bool {
	kind := kinds(all...)
	return func(op errorfs.Op) bool { return kind(op) && strings.Contains(op.Path, part) }
}

var errInjected = errors.New("input/output error")

// A breaker fails one file operation of a kind, or all of them from that one on. It can take an image of the disk as a
// power loss at the first failure would leave it.
type breaker struct {
	disk   *faultfs.Memory
	kind   func(errorfs.Op) bool
	sticky bool
	config *vfs.CrashCloneCfg // nil takes no image
	// flushes is set if memtables are flushed meanwhile. Pebble then survives no error of the write-ahead log.
	flushes bool

	mu        sync.Mutex
	fatal     func(why string)
	countdown int // operations of the kind to let pass; negative when not armed
	hits      int
	acked     uint64
	image     *faultfs.Memory
	low       uint64 // the image must hold the log at least up to this index
}

func (b *breaker) arm(countdown int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.countdown = countdown
}

func (b *breaker) ack(last uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.acked = last
}

func (b *breaker) before(op errorfs.Op) error {
	fatal, err := b.fail(op)
	if err != nil && (unsurvived(op) || b.flushes && strings.HasSuffix(op.Path, ".log")) {
		fatal("pebble panics: " + err.Error())
	}
	return err
}

// unsurvived reports whether an error in op would make Pebble panic in a way that a test cannot recover from, on its
// own goroutine or with its mutex in the wrong state. This happens if a new write-ahead log cannot be created, or if
// the name of a new manifest cannot be made durable.
func unsurvived(op errorfs.Op) bool {
	callers := make([]uintptr, 50)
	frames := runtime.CallersFrames(callers[:runtime.Callers(1, callers)])
	for {
		frame, more := frames.Next()
		if strings.HasSuffix(frame.Function, ".rotateWAL") ||
			strings.HasSuffix(frame.Function, "atomicfs.(*Marker).Move") && op.Kind == errorfs.OpFileSync {
			return true
		}
		if !more {
			return false
		}
	}
}

func (b *breaker) fail(op errorfs.Op) (fatal func(string), err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.countdown < 0 || !b.kind(op) {
		return nil, nil
	}
	if b.countdown > 0 {
		b.countdown--
		return nil, nil
	}
	if b.hits++; b.hits == 1 && b.config != nil {
		b.low, b.image = b.acked, b.disk.CrashClone(*b.config)
	}
	if !b.sticky {
		b.countdown = -1
	}
	return b.fatal, errInjected
}

// on returns the breaker's disk for a process that exits by calling fatal.
func (b *breaker) on(fatal func(why string)) vfs.FS {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.fatal = fatal
	return errorfs.Wrap(b.disk, errorfs.InjectorFunc(b.before))
}

// crash returns the image taken at the first failure, or else a current image.
func (b *breaker) crash(config vfs.CrashCloneCfg) (*faultfs.Memory, uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.image != nil {
		return b.image, b.low
	}
	low := b.acked
	return b.disk.CrashClone(config), low
}

var errProcessEnded = errors.New("the process ended")

// process runs f as a simulated process that exits when Pebble hits a fatal error on any of its goroutines. Whatever
// the process does after that is ignored.
func process(f func(fatal func(why string)) error) error {
	ended := make(chan error, 1)
	end := func(err error) {
		select {
		case ended <- err:
		default:
		}
	}
	go func() {
		defer func() { end(fmt.Errorf("%w: %v", errProcessEnded, recover())) }()
		end(f(func(why string) {
			end(fmt.Errorf("%w: %s", errProcessEnded, why))
			select {} // a dead process makes no progress
		}))
	}()
	return <-ended
}

// endingBy makes Pebble call fatal on a fatal error. It also disables table statistics, because the goroutine that
// collects them crashes if the database could not be opened.
func endingBy(fatal func(why string)) Adjustment {
	return func(p Pebble) {
		tuningOf(p).Logger = fatalLogger{pebbleLogger{slog.New(slog.DiscardHandler)}, fatal}
		tuningOf(p).DisableTableStats = true
	}
}

type fatalLogger struct {
	pebbleLogger
	fatal func(why string)
}

func (l fatalLogger) Fatalf(format string, args ...any) { l.fatal(fmt.Sprintf(format, args...)) }

// start simulates a node's startup on a disk that may fail, and returns the error that the node reports. It fails the
// test if the node reports no error but has lost acknowledged entries or has a state that does not match the log.
func start(t *testing.T, h *history, on func(fatal func(string)) vfs.FS, acked uint64) error {
	type found struct {
		last    uint64
		applied uint64
		content []byte
	}
	var saw found
	err := process(func(fatal func(string)) (err error) {
		s, err := openPebble("/data", on(fatal), nil, endingBy(fatal), func(p Pebble) {
			tuningOf(p).DisableAutomaticCompactions = true // disabled for the same reason as the statistics
		})
		if err != nil {
			return err
		}
		defer func() { err = errors.Join(err, s.Close()) }()
		loaded, err := s.Load()
		if err != nil {
			return err
		}
		table, err := s.State()
		if err != nil {
			return err
		}
		state, err := fsm.Open(table)
		if err != nil {
			return err
		}
		shot, err := state.Snapshot()
		if err != nil {
			return err
		}
		saw = found{last: loaded.Last, applied: state.Applied()}
		for done := false; !done; {
			var piece []byte
			if piece, done, err = shot.Next(300); err != nil {
				return err
			}
			saw.content = append(saw.content, piece...)
		}
		return nil
	})
	if err != nil {
		return err
	}
	require.GreaterOrEqual(t, saw.last, acked, "what was acknowledged is lost, and nothing was said")
	require.LessOrEqual(t, saw.applied, saw.last, "the state is ahead of the log")
	require.True(t, bytes.Equal(h.at(t, saw.applied), saw.content), "the state at entry %d is not what the log leads to",
		saw.applied)
	return nil
}

// seedsOf returns how many seeds to try: COUP_CRASH_SEEDS if it is set, or else a default that keeps the test fast.
func seedsOf(t *testing.T, usual, short int) int {
	if text := os.Getenv("COUP_CRASH_SEEDS"); text != "" {
		seeds, err := strconv.Atoi(text)
		require.NoError(t, err, "COUP_CRASH_SEEDS")
		return seeds
	}
	if testing.Short() {
		return short
	}
	return usual
}

// Catches a lost acknowledged entry, a partial batch, a state that does not match the log, and a startup that does not
// report data that it could not read. Any file operation may fail, during any of a node's activities or at startup,
// with or without a simultaneous power loss.
func TestErrorsAtEveryFileOperation(t *testing.T) {
	t.Parallel() // run last: failed stores cannot be freed, and would enlarge the heap of every later test
	names := slices.Sorted(maps.Keys(operations))
	hits, said, silent, nameless := map[string]int{}, 0, 0, 0
	seeds := seedsOf(t, 15*len(names), 15*len(names))
	// Pebble decides when some operations happen, such as reusing a write-ahead log, so continue until each kind has
	// failed.
	unseen := func(name string) bool { return hits[name] == 0 }
	for seed := uint64(0); seed < uint64(seeds) || seed < uint64(10*seeds) && slices.ContainsFunc(names, unseen); seed++ {
		name := names[seed%uint64(len(names))]
		random := rand.New(rand.NewPCG(seed, 9))
		config := vfs.CrashCloneCfg{UnsyncedDataPercent: []int{0, 50, 100}[random.IntN(3)],
			RNG: rand.New(rand.NewPCG(seed, 8))}
		b := &breaker{disk: faultfs.NewMemory(), kind: operations[name], sticky: random.IntN(2) == 0, countdown: -1}
		if random.IntN(2) == 0 {
			b.config = &config
		}
		starting := random.IntN(3) == 0
		b.flushes = random.IntN(2) == 0
		if b.flushes && starting && random.IntN(3) == 0 {
			b.arm(random.IntN(6)) // armed from the first start
		}
		m := &member{t: t, random: rand.New(rand.NewPCG(seed, 1)), acked: b.ack}
		m.history = newHistory(m.random, 150)
		ended, end := context.WithCancel(t.Context())
		err := process(func(fatal func(string)) (err error) {
			last := fatal
			fatal = func(why string) { end(); last(why) }
			if m.s, err = openPebble("/data", b.on(fatal), nil, endingBy(fatal)); err != nil {
				return err
			}
			m.s.bulk = bulks[seed/uint64(len(names))%uint64(len(bulks))]
			if err := errors.Join(m.s.Bootstrap(genesis), m.s.Save(&raft.HardState{Term: 1}, nil)); err != nil {
				return err
			}
			table, err := m.s.State()
			if err != nil {
				return err
			}
			if m.state, err = fsm.Open(table); err != nil {
				return err
			}
			turns := 15
			armAt := m.random.IntN(turns)
			for i := range turns {
				if i == armAt && !starting {
					b.arm(m.random.IntN(12))
				}
				if err := m.turn(); err != nil {
					return err
				}
				if b.flushes && m.random.IntN(4) == 0 {
					if _, err := m.s.db.AsyncFlush(); err != nil {
						return err
					}
				}
			}
			return nil
		})
		if err != nil {
			said++
		}
		image, acked := b.crash(config)
		b.arm(-1)
		if m.s != nil && !errors.Is(err, errProcessEnded) {
			closed := make(chan struct{})
			go func() {
				defer close(closed)
				_ = m.s.Close() // it may report the disk error again
			}()
			select {
			case <-closed:
			case <-ended.Done(): // a background failure ended the process
			}
		}
		end()
		if t.Failed() {
			t.Fatalf("seed %d, %s", seed, name)
		}
		h := newHistory(rand.New(rand.NewPCG(seed, 1)), 150)
		if starting && b.hits == 0 {
			// The fault is not sticky here: on a persistent error, startup would wait for it to clear and log that.
			again := &breaker{disk: image, kind: operations[name], countdown: random.IntN(12)}
			if name == "lock" || name == "make a dir" || name == "rename" || name == "list" {
				again.countdown = 0
			}
			if start(t, h, again.on, acked) != nil {
				said++
			} else if again.hits > 0 {
				silent++
			}
			image, _ = again.crash(config)
			hits[name] += again.hits
		}
		hits[name] += b.hits
		// Once the disk is healthy again, startup must succeed and nothing may be lost.
		err = start(t, h, func(func(string)) vfs.FS { return image }, acked)
		if err != nil && config.UnsyncedDataPercent == 50 && strings.Contains(err.Error(), "could not open manifest file") {
			// Pebble records the name of a new manifest in a marker file, and syncs the directory once for both files.
			// If each file is kept or lost independently, as here, a crash before that sync may keep the marker and
			// lose the manifest. File systems that journal directory operations preserve their order. Startup is
			// refused, and the remaining data is not used.
			nameless++
			continue
		}
		require.NoError(t, err, "seed %d, %s", seed, name)
		if t.Failed() {
			t.Fatalf("seed %d, %s", seed, name)
		}
	}
	for _, name := range names {
		require.Positive(t, hits[name], "no operation failed of the kind: %s", name)
	}
	t.Logf("%d seeds, failures injected %v; %d times the store said so, and %d starts went well all the same",
		seeds, hits, said, silent)
	require.Greater(t, said, seeds/8, "too few errors are told of")
	require.LessOrEqual(t, nameless, 1+seeds/500, "too many starts are refused on a whole disk")
}
