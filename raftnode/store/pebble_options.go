package store

import (
	"context"
	"fmt"
	"hash/fnv"
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// options tunes Pebble for a log and a state on a small machine.
//
// Memory use is bounded regardless of the amount of data: it consists of the block cache (which memtables count
// against), three memtables, and the current flush and compaction. Small memtables cost some CPU time in extra flushes,
// but a node's heap holds twice their size because Go's garbage collector leaves headroom.
//
// The log is written sequentially and read at its end. The state is searched for keys that may not exist, which Bloom
// filters detect without a disk read.
func (p *pebbleStore) options(fs vfs.FS, logger *slog.Logger) *pebble.Options {
	o := &pebble.Options{
		FS:                 fs,
		FormatMajorVersion: pebble.FormatValueSeparation,
		Logger:             pebbleLogger{logger},
		MemTableSize:       2 << 20,
		// If the disk is briefly slow, allow a few extra memtables and L0 tables before stalling writes.
		MemTableStopWritesThreshold: 3,
		L0StopWritesThreshold:       24,
		CacheSize:                   8 << 20,
		MaxOpenFiles:                256,
		EventListener: &pebble.EventListener{
			BackgroundError: func(err error) { p.fail(logger, "store: pebble failed in the background", err) },
			DataCorruption: func(info pebble.DataCorruptionInfo) {
				p.fail(logger, "store: pebble found damaged files", p.explain(info.Path, info.Details))
			},
		},
	}
	o.Levels[0].FilterPolicy = bloom.FilterPolicy(10) // inherited by all other levels
	// Most flushed data is soon compacted or deleted, so compressing it is not worthwhile.
	o.Levels[0].Compression = func() *sstable.CompressionProfile { return sstable.NoCompression }
	// The lower levels inherit this setting.
	o.Levels[1].Compression = func() *sstable.CompressionProfile { return sstable.SnappyCompression }
	// Keep large values in separate files that compactions skip. With megabyte-sized values, rewriting them takes half
	// of a node's CPU time and delays heartbeats.
	o.Experimental.ValueSeparationPolicy = func() pebble.ValueSeparationPolicy {
		return pebble.ValueSeparationPolicy{Enabled: true, MinimumSize: largeValue, MaxBlobReferenceDepth: 10,
			TargetGarbageRatio: 0.5, RewriteMinimumAge: time.Minute}
	}
	// An ingested bulk file must be durable when Ingest returns.
	o.Experimental.DisableIngestAsFlushable = func() bool { return true }
	o.Experimental.CompactionScheduler = newOneCompaction()
	o.EnsureDefaults()
	return o
}

// largeValue is the size, in bytes, from which a value is stored separately from its key.
const largeValue = 64 << 10

// An Adjustment is an option for OpenPebble.
type Adjustment func(Pebble)

// tuningOf returns the options that a store is about to be opened with.
func tuningOf(p Pebble) *pebble.Options { return p.(*pebbleStore).tuned }

// ReadOnly opens an existing database without modifying it, not even to upgrade its format. All writes fail.
func ReadOnly(p Pebble) { tuningOf(p).ReadOnly = true }

// OutOfStep varies the memtable size by node ID, so that nodes flush at different times. All nodes write the same log,
// so with equal sizes they would flush and compact simultaneously, leaving none to respond promptly.
func OutOfStep(id string) Adjustment {
	hash := fnv.New32a()
	_, _ = hash.Write([]byte(id))
	return func(p Pebble) { tuningOf(p).MemTableSize -= uint64(hash.Sum32()%8) * tuningOf(p).MemTableSize / 32 }
}

// Small reduces memory use, for a short-lived store with little data. All such stores in a process share their caches,
// which are the slowest part to create.
func Small(p Pebble) {
	o := tuningOf(p)
	o.MemTableSize = 64 << 10
	o.Cache, o.FileCache = smallCaches()
}

var smallCaches = sync.OnceValues(func() (*pebble.Cache, *pebble.FileCache) {
	return pebble.NewCache(4 << 20), pebble.NewFileCache(runtime.GOMAXPROCS(0), 1024)
})

// MarkEvery sets the bytes of entries between two log checkpoints. Startup reads the log from the last checkpoint on.
func MarkEvery(bytes int) Adjustment { return func(p Pebble) { p.(*pebbleStore).bulk.mark = bytes } }

func (p *pebbleStore) fail(logger *slog.Logger, what string, err error) {
	p.opening.fail(err)
	logger.Error(what, "dir", p.dir, "err", err.Error()) // log only the message; the details are stack traces
	err = fmt.Errorf("%s: %w", what, err)
	p.background.CompareAndSwap(nil, &err)
}

var fatal atomic.Pointer[func()]

// OnFatal registers a function that is called when Pebble hits a fatal error, before the panic. It may exit the process
// itself.
func OnFatal(end func()) { fatal.Store(&end) }

// pebbleLogger adapts slog to Pebble's logger. Its Fatalf must not return, and must not exit silently.
type pebbleLogger struct{ log *slog.Logger }

func (l pebbleLogger) Infof(format string, args ...any) {
	if l.log.Enabled(context.Background(), slog.LevelDebug) { // Pebble is verbose, so avoid formatting unused messages
		l.log.Debug("pebble: " + fmt.Sprintf(format, args...))
	}
}

func (l pebbleLogger) Errorf(format string, args ...any) {
	l.log.Error("pebble: " + fmt.Sprintf(format, args...))
}

func (l pebbleLogger) Fatalf(format string, args ...any) {
	message := fmt.Sprintf(format, args...)
	l.log.Error("fatal pebble error: " + message)
	if end := fatal.Load(); end != nil {
		(*end)()
	}
	panic("store: fatal pebble error: " + message)
}
