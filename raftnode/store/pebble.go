package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"syscall"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"coup/raftnode/fsm"
	"coup/raftnode/raft"
	"coup/raftnode/wire"
)

// The database keys, in sort order. Load relies on this order: a key that refers to other keys sorts after them, except
// that a snapshot's metadata sorts before its chunks. The prefix is followed by the index for an entry, by the
// generation and number for a chunk, and by the generation and key for a row of the state. All numbers are big-endian.
const (
	keyBase      = "base"
	keyFormat    = "format"
	keyHardState = "hard"
	keyLatest    = "latest"
	prefixEntry  = "log/"
	keyReceiving = "receiving"
	prefixChunk  = "snapshot/"
	keyState     = "state"
	prefixRow    = "state/"
)

// ErrClosed is returned by any operation on a closed store.
var ErrClosed = errors.New("store: closed")

// Pebble is a Store backed by a Pebble database, which also holds the state machine's table. The log and the state
// share one write-ahead log, and a batch never survives a crash without the batches before it. As a result, the state
// is never ahead of the log, and the log is never truncated beyond the state.
//
// Pebble's checksums detect corrupt files, and the log's own checksums catch what those miss. One case cannot be
// detected: corruption of the last two synced writes looks the same as a write that was torn by a crash.
//
// Pebble is an interface with one implementation to keep builds fast. The compiler would otherwise instantiate the
// database's generic types again in every package that imports this one.
type Pebble interface {
	Store
	// State returns the state machine's active table, which is the one adopted last or else the initial, empty one.
	// The table belongs to the store: an error in either fails both, and Close closes it.
	State() (fsm.Table, error)
	// Size returns the size of the store's files in bytes. It is safe for concurrent use until Close is called.
	Size() uint64
	// Useless counts the snapshots and tables, or parts of them, that are neither referenced nor being written. A
	// correct store has none after its first Load, which deletes them. Useless reads the whole log and all snapshots.
	Useless() (parts int, err error)
	// Failure returns the error that permanently failed the store, from a write, an fsync or Pebble's background work.
	// It returns nil while the store works. Call it only from the goroutine that uses the store, or after that has
	// stopped.
	Failure() error
}

// pebbleStore implements Pebble.
type pebbleStore struct {
	dir        string
	fs         vfs.FS
	tuned      *pebble.Options // the options that db was opened with
	db         *pebble.DB
	content    *inventory            // nil until the database has been read
	failed     error                 // the first write error, or ErrClosed
	background atomic.Pointer[error] // the first error from Pebble's background goroutines
	opening    opening
	rows       map[*rows]struct{} // open iterators

	bulk bulkSizes
	runs uint64 // number of bulk files created
	// The bulk writers for the snapshot being taken, the snapshot being received, and the table returned by Fresh. Each
	// may be nil.
	taking, gathering, filled *bulk
}

// OpenPebble opens the store in dir, creating the directory if necessary. A nil fs selects the operating system's file
// system, and a nil logger discards all output. Pebble's own messages are logged at debug level, and its errors at
// error level.
//
// OpenPebble returns a *CorruptionError if Pebble finds corrupt files. If one of Pebble's background goroutines later
// hits a fatal error, such as being unable to write the manifest, the process panics with an explanation. No write has
// been acknowledged by then unless it is durable.
func OpenPebble(dir string, fs vfs.FS, logger *slog.Logger, adjustments ...Adjustment) (Pebble, error) {
	p, err := openPebble(dir, fs, logger, adjustments...)
	if err != nil {
		return nil, err
	}
	return p, nil
}

func openPebble(dir string, fs vfs.FS, logger *slog.Logger, adjustments ...Adjustment) (*pebbleStore, error) {
	if logger == nil {
		logger = slog.New(slog.DiscardHandler)
	}
	if fs == nil {
		fs = vfs.Default
	}
	p := &pebbleStore{dir: dir, fs: fs, rows: make(map[*rows]struct{}), bulk: defaultBulk}
	p.tuned = p.options(fs, logger)
	for _, adjust := range adjustments {
		adjust(p)
	}
	if err := p.checkLogs(); err != nil {
		return nil, fmt.Errorf("store: opening %s: %w", dir, err)
	}
	db, err := p.opening.wait(func() (*pebble.DB, error) { return openDatabase(dir, p.tuned) })
	if errors.Is(err, syscall.EAGAIN) {
		return nil, fmt.Errorf("store: %s is in use by another process, such as a running node", dir)
	}
	if err != nil {
		return nil, p.explain("the database", fmt.Errorf("store: opening %s: %w", dir, err))
	}
	p.db = db
	if p.tuned.ReadOnly {
		return p, nil
	}
	if err := removeRuns(fs, dir); err != nil {
		return nil, errors.Join(fmt.Errorf("store: freeing space in %s: %w", dir, err), db.Close())
	}
	return p, nil
}

// openDatabase calls pebble.Open, and converts a panic to an error. Pebble can panic while it cleans up after a failed
// open.
func openDatabase(dir string, o *pebble.Options) (db *pebble.DB, err error) {
	defer func() {
		if panicked := recover(); panicked != nil {
			db, err = nil, fmt.Errorf("pebble cannot read its files: %v", panicked)
		}
	}()
	return pebble.Open(dir, o)
}

// Load implements raft.Storage. It returns a *CorruptionError if the end of the log or snapshot fails verification, and
// a *FormatError for an unsupported format. It reads only a few MiB, however large the store is. The first Load also
// deletes unreferenced data.
func (p *pebbleStore) Load() (raft.State, error) {
	if err := p.usable(); err != nil {
		return raft.State{}, err
	}
	if err := p.settleChunks(); err != nil {
		return raft.State{}, err
	}
	found, err := p.read(false)
	if err != nil {
		return raft.State{}, err
	}
	if p.content == nil && p.tuned.ReadOnly {
		p.content = &found.inventory
	}
	if p.content == nil {
		if err := p.upgrade(found.format); err != nil {
			return raft.State{}, err
		}
		if err := p.sweep(found.useless); err != nil {
			return raft.State{}, err
		}
		if err := p.mark(&found.inventory); err != nil {
			return raft.State{}, err
		}
		p.content = &found.inventory
	}
	return found.extent.state(found.configurations), nil
}

// settleChunks makes all chunks written so far readable.
func (p *pebbleStore) settleChunks() error {
	if err := errors.Join(p.taking.settle(), p.gathering.settle()); err != nil {
		p.failed = fmt.Errorf("store: writing a snapshot: %w", err)
	}
	return p.failed
}

// Entries implements raft.Storage. Only an entry's data counts toward maxBytes. It returns a *CorruptionError if an
// entry's checksum does not chain from the previous entry.
func (p *pebbleStore) Entries(lo, hi uint64, maxBytes int) (found []raft.Entry, err error) {
	x, err := p.known()
	if err != nil {
		return nil, err
	}
	if err := x.holds(lo, hi); err != nil || lo == hi {
		return nil, err
	}
	iter, err := p.db.NewIter(&pebble.IterOptions{LowerBound: keyOf(lo - 1), UpperBound: keyOf(hi)})
	if err != nil {
		return nil, p.explain("the log", fmt.Errorf("store: reading the log: %w", err))
	}
	defer func() {
		if closing := iter.Close(); closing != nil && err == nil {
			found, err = nil, p.explain("the log", fmt.Errorf("store: reading the log: %w", closing))
		}
	}()
	valid, before := iter.First(), chainOf(x.base)
	if lo-1 > x.base.Index {
		e, err := p.found(iter, valid, lo-1)
		if err != nil {
			return nil, err
		}
		valid, before = iter.Next(), chainAt(e)
	}
	found = make([]raft.Entry, 0, min(hi-lo, 64))
	left := budget{maxBytes}
	for index := lo; index < hi; index, valid = index+1, iter.Next() {
		e, err := p.found(iter, valid, index)
		if err != nil {
			return nil, err
		}
		if before, err = before.next(e); err != nil {
			return nil, p.corrupt("the log", "%v", err)
		}
		if !left.fits(e, index == lo) {
			break
		}
		found = append(found, e)
	}
	return found, nil
}

// Bootstrap implements Store.
func (p *pebbleStore) Bootstrap(base raft.Base) error {
	x, err := p.known()
	if err != nil {
		return err
	}
	if x.bootstrapped {
		return ErrNotEmpty
	}
	next, encoded, err := bootstrap(base)
	if err != nil {
		return err
	}
	err = p.commit(func(b *pebble.Batch) error {
		return errors.Join(
			setFormat(b, formatFrom(base)),
			b.Set([]byte(keyBase), encoded, nil),
		)
	})
	if err == nil {
		// A database's first write-ahead log lacks the markers that let later ones distinguish corruption from a torn
		// write. Starting a flush switches to a new log, so there is no need to wait for it.
		_, err = p.db.AsyncFlush()
	}
	if err != nil {
		p.failed = fmt.Errorf("store: bootstrapping: %w", err)
		return p.failed
	}
	*x = next
	return nil
}

// Save implements Store. It writes one synced batch.
func (p *pebbleStore) Save(hs *raft.HardState, entries []raft.Entry) error {
	x, err := p.known()
	if err != nil {
		return err
	}
	if hs == nil && len(entries) == 0 {
		return nil
	}
	next, err := x.after(hs, entries, p.at)
	if err == nil {
		marks := p.content.marks.after(entries)
		err = p.commitSized(sizeOf(entries), func(b *pebble.Batch) error {
			return errors.Join(fill(b, hs, entries, x.end.index), marks.put(b, next.end, p.bulk.mark))
		})
		p.content.marks = marks
	}
	return p.settle(x, next, "saving", err)
}

// Size implements Pebble.
func (p *pebbleStore) Size() uint64 { return p.db.Metrics().DiskSpaceUsage() }

// Close closes the database. Everything that was saved is already on disk.
func (p *pebbleStore) Close() error {
	if errors.Is(p.failed, ErrClosed) {
		return nil
	}
	errs := []error{p.taking.abandon(), p.filled.abandon()}
	if p.failed == nil {
		errs = append(errs, p.gathering.settle()) // let the next process resume the transfer
	} else {
		errs = append(errs, p.gathering.abandon())
	}
	p.failed = ErrClosed
	for r := range p.rows {
		errs = append(errs, r.Close())
	}
	if err := errors.Join(append(errs, p.db.Close())...); err != nil {
		return fmt.Errorf("store: closing %s: %w", p.dir, err)
	}
	return nil
}

// sizeOf estimates the size in bytes of a batch that holds entries.
func sizeOf(entries []raft.Entry) int {
	size := 256
	for i := range entries {
		size += 64 + len(entries[i].Data)
	}
	return size
}

// fill adds the writes of a Save to b, for a log that currently ends at index last.
func fill(b *pebble.Batch, hs *raft.HardState, entries []raft.Entry, last uint64) error {
	if err := fillHardState(b, hs); err != nil {
		return err
	}
	var value []byte
	for _, e := range entries {
		var err error
		if value, err = wire.Entry.Write(value[:0], e); err != nil {
			return err
		}
		if err := b.Set(keyOf(e.Index), value, nil); err != nil {
			return err
		}
	}
	if len(entries) == 0 {
		return nil
	}
	if end := entries[len(entries)-1].Index; end < last {
		return b.DeleteRange(keyOf(end+1), keyOf(last+1), nil)
	}
	return nil
}

func fillHardState(b *pebble.Batch, hs *raft.HardState) error {
	if hs == nil {
		return nil
	}
	value, err := wire.HardState.Write(nil, *hs)
	if err != nil {
		return err
	}
	return b.Set([]byte(keyHardState), value, nil)
}

// commit writes one batch durably. It requests the sync and waits for it separately, so that a failed sync is returned
// as an error. Pebble's regular commit treats it as fatal.
func (p *pebbleStore) commit(fill func(*pebble.Batch) error) error { return p.commitSized(0, fill) }

// commitSized is like commit, but preallocates size bytes. A batch that grows as it is filled allocates three times its
// size.
func (p *pebbleStore) commitSized(size int, fill func(*pebble.Batch) error) error {
	b := p.db.NewBatchWithSize(size)
	if err := fill(b); err != nil {
		return errors.Join(err, b.Close())
	}
	if err := p.db.ApplyNoSyncWait(b, pebble.Sync); err != nil {
		return err
	}
	if err := b.SyncWait(); err != nil {
		return err
	}
	return b.Close()
}

// apply writes one batch of about size bytes without syncing. The next commit makes it durable, because a batch never
// survives a crash without the batches before it.
func (p *pebbleStore) apply(size int, fill func(*pebble.Batch) error) error {
	b := p.db.NewBatchWithSize(size)
	if err := fill(b); err != nil {
		return errors.Join(err, b.Close())
	}
	if err := p.db.Apply(b, pebble.NoSync); err != nil {
		return err
	}
	return b.Close()
}

// settle completes a write: it makes next the current extent, or fails the store permanently if err is not nil.
func (p *pebbleStore) settle(x *extent, next extent, doing string, err error) error {
	if err != nil {
		p.failed = fmt.Errorf("store: %s: %w", doing, err)
		return p.failed
	}
	*x = next
	return nil
}

// Failure implements Pebble.
func (p *pebbleStore) Failure() error { return p.usable() }

// usable returns the first error that failed the store, or nil.
func (p *pebbleStore) usable() error {
	if p.failed != nil {
		return p.failed
	}
	if err := p.background.Load(); err != nil {
		p.failed = *err
	}
	return p.failed
}

// known returns the store's extent, loading it if necessary.
func (p *pebbleStore) known() (*extent, error) {
	if err := p.usable(); err != nil {
		return nil, err
	}
	if p.content == nil {
		if _, err := p.Load(); err != nil {
			return nil, err
		}
	}
	return &p.content.extent, nil
}

func (p *pebbleStore) at(index uint64) (chain, error) {
	switch x := p.content.extent; index {
	case x.base.Index:
		return chainOf(x.base), nil
	case x.end.index:
		return x.end, nil
	}
	found, err := p.Entries(index, index+1, 0)
	if err != nil {
		return chain{}, err
	}
	return chainAt(found[0]), nil
}

func keyOf(index uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte(prefixEntry), index)
}
