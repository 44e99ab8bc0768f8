package raft

import (
	"fmt"
	"slices"
	"sort"
)

// log is the replicated log. It consists of the entries in storage, with the newest also cached in memory.
//
// Invariants: base.Index <= applied <= commit <= last, and durable <= last. tail holds [offset, last], which includes
// at least (durable, last]. A slice of tail that was returned to a caller is never modified.
type log struct {
	storage Storage
	base    Base
	tail    []Entry
	offset  uint64 // index of tail[0], or of the next entry if tail is empty
	bytes   int    // total size of the data in tail
	durable uint64 // entries up to here are on disk
	commit  uint64
	applied uint64
}

// keptEntries is the number of durable, applied entries that stay in memory for slow followers, and keptBytes limits
// their data. The cache may grow to twice these limits before it is trimmed.
const (
	keptEntries = 1024
	keptBytes   = 4 << 20
)

// newLog returns the log of a starting node. The driver's state already contains the entries up to applied.
func newLog(storage Storage, s State, applied uint64) log {
	begun := max(s.Base.Index, s.Snapshot.Index, applied)
	return log{
		storage: storage, base: s.Base, offset: s.Last + 1,
		durable: s.Last, commit: begun, applied: begun,
	}
}

func (l *log) last() uint64 { return l.offset + uint64(len(l.tail)) - 1 }

// An entryID identifies an entry without holding its data.
type entryID struct {
	index, term uint64
	checksum    uint32
}

// restore resets the log to start after a snapshot, which the state machine also restores.
func (l *log) restore(b Base) {
	l.base, l.tail, l.offset = b, nil, b.Index+1
	l.bytes = 0
	l.durable, l.commit, l.applied = b.Index, b.Index, b.Index
}

// truncated records that storage has discarded all entries up to b.
func (l *log) truncated(b Base) {
	l.base = b
	if b.Index >= l.offset {
		l.drop(min(b.Index+1-l.offset, uint64(len(l.tail))))
	}
}

// at returns the term and checksum at index, which is in [base.Index, last].
func (l *log) at(index uint64) (entryID, error) {
	switch {
	case index == l.base.Index:
		return entryID{index, l.base.Term, l.base.Checksum}, nil
	case index < l.base.Index || index > l.last():
		return entryID{}, fmt.Errorf("raft: entry %d is outside the log (%d, %d]", index, l.base.Index, l.last())
	}
	if index >= l.offset {
		e := &l.tail[index-l.offset]
		return entryID{index, e.Term, e.Checksum}, nil
	}
	e, err := l.slice(index, index+1, 0)
	if err != nil {
		return entryID{}, err
	}
	return entryID{index, e[0].Term, e[0].Checksum}, nil
}

func (l *log) end() (entryID, error) { return l.at(l.last()) }

// slice returns the entries in [lo, hi), limited to maxBytes of data but always at least one. If lo is not in memory,
// it returns only entries from storage.
func (l *log) slice(lo, hi uint64, maxBytes int) ([]Entry, error) {
	if lo >= hi {
		return nil, nil
	}
	if lo < l.offset {
		found, err := l.storage.Entries(lo, min(hi, l.offset), maxBytes)
		if err != nil {
			return nil, fmt.Errorf("raft: reading the log from %d: %w", lo, err)
		}
		return found, nil
	}
	found := l.tail[lo-l.offset : hi-l.offset]
	size := 0
	for i := range found {
		size += len(found[i].Data)
		if i > 0 && size > maxBytes {
			return slices.Clip(found[:i]), nil
		}
	}
	return slices.Clip(found), nil
}

// append adds entries to the log, replacing any existing entries from entries[0].Index on.
func (l *log) append(entries []Entry) error {
	first := entries[0].Index
	switch {
	case first <= l.commit:
		return &InvariantError{fmt.Sprintf("entry %d is committed and would be overwritten by one of term %d",
			first, entries[0].Term)}
	case first > l.last()+1:
		return &InvariantError{fmt.Sprintf("entry %d would leave a gap after %d", first, l.last())}
	case first < l.offset:
		l.tail, l.offset, l.bytes = nil, first, 0
	case first <= l.last():
		l.bytes -= dataOf(l.tail[first-l.offset:])
		l.tail = slices.Clip(l.tail[:first-l.offset])
	}
	l.durable = min(l.durable, first-1)
	l.tail = append(l.tail, entries...)
	l.bytes += dataOf(entries)
	return nil
}

// unstable returns the entries that are not on disk yet.
func (l *log) unstable() []Entry {
	return slices.Clip(l.tail[l.durable+1-l.offset:])
}

// trim evicts durable, applied entries from memory, keeping the newest. It returns the evicted entries.
func (l *log) trim() (forgotten []Entry) {
	done := min(l.durable, l.applied)
	if l.bytes >= 2*keptBytes {
		done = l.durable // also evict a backlog of unapplied entries; they are reread from disk
	}
	if done < l.offset || done-l.offset < 2*keptEntries && l.bytes < 2*keptBytes {
		return nil
	}
	drop, left := uint64(0), l.bytes
	for ; drop < done-l.offset && (done-l.offset-drop > keptEntries || left > keptBytes); drop++ {
		left -= len(l.tail[drop].Data)
	}
	// Dropping entries copies the rest, which is not worthwhile for only a few.
	if drop < uint64(len(l.tail))/4 {
		return nil
	}
	forgotten = l.tail[:drop]
	l.drop(drop)
	return forgotten
}

// drop removes the first n entries of tail, and leaves room for somewhat more than n new ones.
func (l *log) drop(n uint64) {
	l.bytes -= dataOf(l.tail[:n])
	l.tail = append(make([]Entry, 0, uint64(len(l.tail))+n/4), l.tail[n:]...)
	l.offset += n
}

func dataOf(entries []Entry) (bytes int) {
	for i := range entries {
		bytes += len(entries[i].Data)
	}
	return bytes
}

// findConflictByTerm returns the last entry in [base.Index, index] whose term is at most term, or the base if there is
// none. Terms never decrease along a log, so it can use binary search.
func (l *log) findConflictByTerm(index, term uint64) (entryID, error) {
	index = min(index, l.last())
	var failure error
	n := sort.Search(int(index-l.base.Index), func(i int) bool {
		m, err := l.at(index - uint64(i))
		if err != nil {
			failure = err
		}
		return m.term <= term
	})
	if failure != nil {
		return entryID{}, failure
	}
	return l.at(index - uint64(n))
}
