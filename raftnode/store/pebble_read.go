package store

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"coup/raftnode/raft"
	"coup/raftnode/wire"
)

// inventory is the metadata that a Pebble keeps in memory about its database.
type inventory struct {
	extent extent
	marks  marks
	generations
}

// reading accumulates the results of a scan of the database.
type reading struct {
	inventory
	format         int // 0 for none
	configurations []raft.Entry
	whole          content // the verified chunks of the latest snapshot
	useless        []span
}

// read scans and verifies as much of the database as startup requires: the log after its mark, and the last chunks of
// the latest snapshot. If all is true, it verifies both completely. It skips the rows of the state, and holds only one
// value in memory at a time.
func (p *pebbleStore) read(all bool) (r reading, err error) {
	if r.format, err = p.readFormat(); err != nil {
		return reading{}, err
	}
	iter, err := p.db.NewIter(&pebble.IterOptions{UpperBound: []byte(prefixRow)})
	if err != nil {
		return reading{}, p.explain("the database", fmt.Errorf("store: reading: %w", err))
	}
	defer func() {
		if closing := iter.Close(); closing != nil && err == nil {
			err = p.explain("the database", fmt.Errorf("store: reading: %w", closing))
		}
	}()
	empty := !iter.First()
	for _, step := range []func() error{
		func() error { return p.readValues(iter, &r, "", prefixEntry) },
		func() error { return p.readLog(iter, &r, all) },
		func() error { return p.readValues(iter, &r, afterEntries, prefixChunk) },
		func() error { return p.readChunks(iter, &r, all) },
		func() error { return p.readValues(iter, &r, afterChunks, prefixRow) },
	} {
		if err := step(); err != nil {
			return reading{}, err
		}
	}
	if !empty && !(r.extent.bootstrapped && r.format > 0) {
		return reading{}, p.corrupt("the base", "only one of base and format is present")
	}
	if err := p.conclude(&r, iter); err != nil {
		return reading{}, err
	}
	return r, p.findTables(&r)
}

// Useless implements Pebble.
func (p *pebbleStore) Useless() (parts int, err error) {
	if _, err := p.known(); err != nil {
		return 0, err
	}
	if err := p.settleChunks(); err != nil {
		return 0, err
	}
	found, err := p.read(true)
	if err != nil {
		return 0, err
	}
	begun := []span{chunksSpan(p.content.taken, 0)}
	if last := p.content.lastState; last > p.content.state {
		begun = append(begun, rowsSpan(last, last))
	}
	for _, s := range found.useless {
		if !slices.ContainsFunc(begun, func(b span) bool { return bytes.Equal(b.from, s.from) }) {
			parts++
		}
	}
	return parts, nil
}

// Keys that sort just after all entries, and just after all chunks.
const (
	afterEntries = "log0"
	afterChunks  = "snapshot0"
)

// conclude performs the consistency checks that need the results of the whole scan.
func (p *pebbleStore) conclude(r *reading, iter *pebble.Iterator) error {
	x := &r.extent
	if err := x.termsHold(); err != nil {
		return p.corrupt("the log", "%v", err)
	}
	if x.base.Index > x.snapshot.Index || x.snapshot.Index > x.end.index {
		return p.corrupt("the snapshot", "it covers entries up to %d, but the log starts from %d and ends at %d",
			x.snapshot.Index, x.base.Index, x.end.index)
	}
	at := chainOf(x.base)
	if x.snapshot.Index > x.base.Index {
		e, err := p.seek(iter, x.snapshot.Index)
		if err != nil {
			return err
		}
		at = chainAt(e)
	}
	if x.snapshot.Index > 0 && at != chainOf(x.snapshot.Base) {
		return p.corrupt("the snapshot", "it does not match the log at entry %d", at.index)
	}
	if err := r.whole.wholeOf(x.snapshot); err != nil {
		return p.corrupt("the snapshot", "%v", err)
	}
	if x.receiving.Index > 0 && x.received.next == 0 {
		// No usable chunk was received, so there is no transfer to resume.
		r.useless = append(r.useless, span{[]byte(keyReceiving), append([]byte(keyReceiving), 0)})
		x.receiving, r.received = raft.Snapshot{}, 0
	}
	return nil
}

// readable returns the iterator's error, if any.
func (p *pebbleStore) readable(iter *pebble.Iterator) error {
	if err := iter.Error(); err != nil {
		return p.explain("the database", fmt.Errorf("store: reading: %w", err))
	}
	return nil
}

// readValues reads the metadata keys in the range [from, before). An empty from starts at the first key.
func (p *pebbleStore) readValues(iter *pebble.Iterator, r *reading, from, before string) error {
	seek := iter.First
	if from != "" { // Pebble cannot seek to an empty key
		seek = func() bool { return iter.SeekGE([]byte(from)) }
	}
	for valid := seek(); valid && string(iter.Key()) < before; valid = iter.Next() {
		if err := p.readValue(iter, string(iter.Key()), r); err != nil {
			return err
		}
	}
	return p.readable(iter)
}

func (p *pebbleStore) readValue(iter *pebble.Iterator, key string, r *reading) error {
	value, err := valueAt(iter)
	if err != nil {
		return p.explain(key, fmt.Errorf("store: reading %s: %w", key, err))
	}
	x := &r.extent
	switch key {
	case keyFormat: // already read by readFormat
	case keyBase:
		if x.base, err = wire.Base.Read(value); err != nil {
			return p.corrupt("the base", "%v", err)
		}
		x.bootstrapped, x.end = true, chainOf(x.base)
	case keyHardState:
		if x.hardState, err = wire.HardState.Read(value); err != nil {
			return p.corrupt("the hard state", "%v", err)
		}
	case keyLatest:
		if r.latest, x.snapshot, err = decodeSnapshot(value); err != nil {
			return p.corrupt("the snapshot", "%v", err)
		}
	case keyReceiving:
		if r.received, x.receiving, err = decodeSnapshot(value); err != nil {
			return p.corrupt("the snapshot that is being received", "%v", err)
		}
		if r.received == r.latest {
			return p.corrupt("the snapshot that is being received", "it shares its chunks with the latest snapshot")
		}
	case keyState:
		if len(value) != 8 {
			return p.corrupt("the state", "a table reference of %d bytes is malformed", len(value))
		}
		r.state = binary.BigEndian.Uint64(value)
	default:
		return p.corrupt("the database", "unknown key %q", key)
	}
	return nil
}

// readLog verifies the log after its mark or, if all is true, the whole log.
func (p *pebbleStore) readLog(iter *pebble.Iterator, r *reading, all bool) error {
	from := []byte(prefixEntry)
	if !all {
		marks, end, err := p.readMark()
		if err != nil {
			return err
		}
		if end.index > r.extent.base.Index {
			if err := p.followMark(iter, r, marks, end); err != nil {
				return err
			}
			from = keyOf(end.index + 1)
		}
	}
	for valid := iter.SeekGE(from); valid && string(iter.Key()) < afterEntries; valid = iter.Next() {
		if len(iter.Key()) != len(prefixEntry)+8 {
			return p.corrupt("the log", "unknown key %q", iter.Key())
		}
		if !r.extent.bootstrapped {
			return p.corrupt("the base", "there is a log, but no base record")
		}
		e, err := p.entry(iter, binary.BigEndian.Uint64(iter.Key()[len(prefixEntry):]))
		if err != nil {
			return err
		}
		if r.extent.end, err = r.extent.end.next(e); err != nil {
			return p.corrupt("the log", "%v", err)
		}
		r.marks = r.marks.after([]raft.Entry{e})
		if e.Type == raft.EntryConfiguration {
			r.configurations = append(r.configurations, e)
		}
	}
	return p.readable(iter)
}

// followMark accepts the log up to the marked entry end as verified, and loads the configuration entries that the mark
// lists.
func (p *pebbleStore) followMark(iter *pebble.Iterator, r *reading, m marks, end chain) error {
	e, err := p.seek(iter, end.index)
	if err != nil {
		return err
	}
	if chainAt(e) != end {
		return p.corrupt("the log", "entry %d is not the one that was marked", end.index)
	}
	r.extent.end, r.marks = end, m
	r.marks.dropTo(r.extent.base.Index)
	for _, index := range r.marks.configurations {
		e, err := p.seek(iter, index)
		if err != nil {
			return err
		}
		if e.Type != raft.EntryConfiguration {
			return p.corrupt("the log", "entry %d is marked as a configuration, but is not one", index)
		}
		r.configurations = append(r.configurations, e)
	}
	return nil
}

// readChunks finds the generations of chunks in the database, and verifies the latest and the partially received
// snapshot.
func (p *pebbleStore) readChunks(iter *pebble.Iterator, r *reading, all bool) error {
	for valid := iter.SeekGE([]byte(prefixChunk)); valid && string(iter.Key()) < afterChunks; {
		generation, _, err := p.numbersOf(iter)
		if err != nil {
			return err
		}
		if generation != generationOfMark {
			r.last = max(r.last, generation)
		}
		switch generation {
		case generationOfMark:
		case r.latest:
			err = p.readLatest(iter, r, all)
		case r.received:
			err = p.readReceived(iter, r)
		default:
			r.useless = append(r.useless, chunksSpan(generation, 0))
		}
		if err != nil {
			return err
		}
		valid = iter.SeekGE(keyOfChunk(generation+1, 0))
	}
	return p.readable(iter)
}

// numbersOf returns the generation and number of the chunk at iter.
func (p *pebbleStore) numbersOf(iter *pebble.Iterator) (generation, number uint64, err error) {
	key := iter.Key()
	if len(key) == len(prefixChunk)+16 {
		generation, number = binary.BigEndian.Uint64(key[len(prefixChunk):]),
			binary.BigEndian.Uint64(key[len(prefixChunk)+8:])
	}
	if generation == 0 || generation == math.MaxUint64 {
		return 0, 0, p.corrupt("the snapshot", "unknown key %q", key)
	}
	return generation, number, nil
}

// eachChunk calls onChunk for each chunk of a generation, starting at number from, until onChunk returns an error.
// damage is the chunk's decoding error, if any.
func (p *pebbleStore) eachChunk(iter *pebble.Iterator, generation, from uint64,
	onChunk func(number uint64, c raft.Chunk, damage error) error) error {
	for valid := iter.SeekGE(keyOfChunk(generation, from)); valid &&
		string(iter.Key()) < afterChunks; valid = iter.Next() {
		found, number, err := p.numbersOf(iter)
		if err != nil || found != generation {
			return err
		}
		value, err := valueAt(iter)
		if err != nil {
			return p.explain("the snapshot", fmt.Errorf("store: reading chunk %d: %w", number, err))
		}
		c, damage := decodeChunk(value, number)
		if err := onChunk(number, c, damage); err != nil {
			return err
		}
	}
	return p.readable(iter)
}

// verifiedChunks is the number of chunks at the end of a snapshot that are verified at startup. The others are verified
// when the replica restores them or a peer receives them.
const verifiedChunks = 8

// readLatest verifies the end of the latest snapshot, or all of it.
func (p *pebbleStore) readLatest(iter *pebble.Iterator, r *reading, all bool) error {
	from := uint64(0)
	if chunks := r.extent.snapshot.Chunks; !all && chunks > verifiedChunks {
		from = chunks - verifiedChunks - 1
	}
	return p.eachChunk(iter, r.latest, from, func(number uint64, c raft.Chunk, err error) error {
		switch {
		case err != nil:
		case from > 0 && number == from: // this chunk only provides the starting checksum
			r.whole = content{next: from + 1, checksum: c.Checksum}
		default:
			r.whole, err = r.whole.with(c)
		}
		if err != nil {
			return p.corrupt("the snapshot", "%v", err)
		}
		return nil
	})
}

// readReceived keeps the valid prefix of a partially received snapshot, and marks the rest for deletion.
func (p *pebbleStore) readReceived(iter *pebble.Iterator, r *reading) error {
	cut := false
	return p.eachChunk(iter, r.received, 0, func(number uint64, c raft.Chunk, err error) error {
		if cut {
			return nil
		}
		if err == nil {
			err = r.extent.receive(c)
		}
		if cut = err != nil; cut {
			r.useless = append(r.useless, chunksSpan(r.received, number))
		}
		return nil
	})
}

// seek returns the entry at index.
func (p *pebbleStore) seek(iter *pebble.Iterator, index uint64) (raft.Entry, error) {
	return p.found(iter, iter.SeekGE(keyOf(index)), index)
}

// found returns the entry at iter, after checking that it exists and has the given index.
func (p *pebbleStore) found(iter *pebble.Iterator, valid bool, index uint64) (raft.Entry, error) {
	if !valid || !bytes.HasPrefix(iter.Key(), []byte(prefixEntry)) {
		return raft.Entry{}, cmp.Or(p.readable(iter), p.corrupt("the log", "entry %d is missing", index))
	}
	return p.entry(iter, index)
}

// entry decodes the entry at iter, which must have the given index.
func (p *pebbleStore) entry(iter *pebble.Iterator, index uint64) (raft.Entry, error) {
	value, err := valueAt(iter)
	if err != nil {
		return raft.Entry{}, p.explain("the log", fmt.Errorf("store: reading entry %d: %w", index, err))
	}
	e, err := wire.Entry.Read(value)
	if err != nil {
		return raft.Entry{}, p.corrupt("the log", "entry %d: %v", index, err)
	}
	if e.Index != index {
		return raft.Entry{}, p.corrupt("the log", "found entry %d in place of entry %d", e.Index, index)
	}
	return e, nil
}

func (p *pebbleStore) corrupt(where, format string, args ...any) error {
	return &CorruptionError{Where: where + " of " + p.dir, What: fmt.Sprintf(format, args...), Remedy: remedy}
}

// explain converts a corruption error from Pebble to a *CorruptionError. It returns other errors unchanged.
func (p *pebbleStore) explain(where string, err error) error {
	if !pebble.IsCorruptionError(err) {
		return err
	}
	return &CorruptionError{Where: where + " of " + p.dir, What: err.Error(), Remedy: remedy, Err: err}
}

// valueAt returns the value at iter. Pebble panics while it reports a blob file that is too corrupt to open, so valueAt
// converts that panic to the error that Pebble meant to return.
func valueAt(iter *pebble.Iterator) (value []byte, err error) {
	defer func() {
		if panicked := recover(); panicked == "unknown metadata type: <nil>" {
			err = fmt.Errorf("a blob file cannot be opened: %w", pebble.ErrCorruption)
		} else if panicked != nil {
			panic(panicked)
		}
	}()
	return iter.ValueAndErr()
}
