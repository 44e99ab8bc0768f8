// Package raftlog stores the log and the votes of a Raft library on the disk of a [host.Host].
//
// [Store] has the methods of hashicorp/raft's LogStore and StableStore, but is generic over the entry type and does not
// import any Raft library. It keeps its data in one file, with a complete copy in memory, and syncs every change before
// it returns. After a failed write the content of the file is unknown, so the Store terminates the node with Host.Fail.
package raftlog

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"hash/crc32"
	"io"
	"os"
	"slices"
	"sync"

	"coup/host"
)

// A Store is a durable log of entries, plus a key-value map for state such as the term and vote. Entries are encoded as
// JSON. It is safe for concurrent use.
type Store[Entry any] struct {
	host    host.Host
	disk    host.Disk
	name    string
	index   func(*Entry) uint64
	missing error

	mu    sync.Mutex
	file  host.File
	size  int // current size of the file in bytes
	fresh int // its size after the last compaction
	kept  content[Entry]
}

// content is the state that results from replaying the file.
type content[Entry any] struct {
	First   uint64 // index of the first entry; 0 when there is none
	Entries []Entry
	Values  map[string][]byte
}

// A record is one change. It becomes durable atomically.
type record[Entry any] struct {
	Append   []*Entry        `json:",omitempty"`
	From, To uint64          `json:",omitempty"` // range of entries to delete; none if To is 0
	Key      string          `json:",omitempty"`
	Value    []byte          `json:",omitempty"`
	All      *content[Entry] `json:",omitempty"` // the whole state; first record of a compacted file
}

// Open opens the store in the named file, creating the file if necessary. index returns the index of an entry, and
// missing is the error that GetLog returns for an entry that does not exist. For hashicorp/raft:
//
//	raftlog.Open(h, "raft.log", func(l *raft.Log) uint64 { return l.Index }, raft.ErrLogNotFound)
func Open[Entry any](h host.Host, name string, index func(*Entry) uint64, missing error) (*Store[Entry], error) {
	disk := h.Disk()
	file, err := disk.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	s := &Store[Entry]{host: h, disk: disk, name: name, index: index, missing: missing, file: file}
	s.kept.Values = map[string][]byte{}
	all, err := io.ReadAll(file)
	if err == nil {
		err = s.read(all)
	}
	if err == nil { // remove any torn record, which would hide the records written after it
		err = errors.Join(file.Truncate(int64(s.size)), file.Sync(), syncNames(disk))
	}
	if err == nil {
		_, err = file.Seek(int64(s.size), io.SeekStart)
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return s, nil
}

const header = 8 // bytes before each record: its length and its checksum

var sums = crc32.MakeTable(crc32.Castagnoli)

// read replays all intact records. A record is never empty, so the zeros that a power loss can leave are not mistaken
// for one.
func (s *Store[Entry]) read(all []byte) error {
	for {
		rest := all[s.size:]
		if len(rest) < header {
			return nil
		}
		length := int(binary.BigEndian.Uint32(rest))
		if length == 0 || length > len(rest)-header {
			return nil
		}
		text := rest[header : header+length]
		if crc32.Checksum(text, sums) != binary.BigEndian.Uint32(rest[4:]) {
			return nil
		}
		var r record[Entry]
		if err := json.Unmarshal(text, &r); err != nil {
			return err
		}
		s.apply(r)
		s.size += header + length
	}
}

// apply updates the in-memory state with a record.
func (s *Store[Entry]) apply(r record[Entry]) {
	k := &s.kept
	if r.All != nil {
		*k = *r.All
	}
	for _, e := range r.Append {
		at := s.index(e)
		if at < k.First || at > k.First+uint64(len(k.Entries)) { // a snapshot covers the gap
			k.First, k.Entries = at, nil
		}
		k.Entries = append(k.Entries[:at-k.First], *e)
	}
	if last := k.First + uint64(len(k.Entries)); r.To > 0 && len(k.Entries) > 0 {
		if r.From <= k.First { // delete a prefix of the log
			gone := min(r.To+1, last) - k.First
			k.First, k.Entries = k.First+gone, slices.Clone(k.Entries[gone:])
		} else if r.From < last {
			k.Entries = k.Entries[:r.From-k.First]
		}
		if len(k.Entries) == 0 {
			k.First = 0
		}
	}
	if r.Key != "" {
		k.Values[r.Key] = r.Value
	}
}

// write makes a record durable and applies it. After a deletion, it compacts the file if that has grown enough.
func (s *Store[Entry]) write(r record[Entry]) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	err := s.append(r)
	if err == nil {
		s.apply(r)
		if r.To > 0 && s.size > 2*s.fresh+1<<20 {
			err = s.compact()
		}
	}
	if err != nil {
		s.host.Fail(err)
	}
	return err
}

func (s *Store[Entry]) append(r record[Entry]) error {
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	framed := binary.BigEndian.AppendUint32(make([]byte, 0, header+len(text)), uint32(len(text)))
	framed = binary.BigEndian.AppendUint32(framed, crc32.Checksum(text, sums))
	s.size += header + len(text)
	if _, err := s.file.Write(append(framed, text...)); err != nil {
		return err
	}
	return s.file.Sync()
}

// compact rewrites the file without the deleted entries.
func (s *Store[Entry]) compact() error {
	next, err := s.disk.OpenFile(s.name+".new", os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	old := s.file
	s.file, s.size = next, 0
	if err := s.append(record[Entry]{All: &s.kept}); err != nil {
		return err
	}
	s.fresh = s.size
	return errors.Join(old.Close(), s.disk.Rename(s.name+".new", s.name), syncNames(s.disk))
}

// syncNames syncs the root directory, to make a file's creation or rename durable.
func syncNames(disk host.Disk) error {
	dir, err := disk.OpenFile(".", os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// Close closes the file.
func (s *Store[Entry]) Close() error { return s.file.Close() }

// FirstIndex returns the index of the first entry, or 0 if the log is empty.
func (s *Store[Entry]) FirstIndex() (uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.kept.First, nil
}

// LastIndex returns the index of the last entry, or 0 if the log is empty.
func (s *Store[Entry]) LastIndex() (uint64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.kept.Entries) == 0 {
		return 0, nil
	}
	return s.kept.First + uint64(len(s.kept.Entries)) - 1, nil
}

// GetLog copies the entry at index to *into. If there is no such entry, it returns the error that was passed to Open.
func (s *Store[Entry]) GetLog(index uint64, into *Entry) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if at := index - s.kept.First; index >= s.kept.First && at < uint64(len(s.kept.Entries)) {
		*into = s.kept.Entries[at]
		return nil
	}
	return s.missing
}

// StoreLog is StoreLogs for one entry.
func (s *Store[Entry]) StoreLog(e *Entry) error { return s.StoreLogs([]*Entry{e}) }

// StoreLogs appends entries to the log. If the log already has an entry at the same index, that entry and all later
// ones are replaced.
func (s *Store[Entry]) StoreLogs(entries []*Entry) error {
	return s.write(record[Entry]{Append: entries})
}

// DeleteRange deletes the entries in the inclusive range [from, to], which must be a prefix or a suffix of the log.
func (s *Store[Entry]) DeleteRange(from, to uint64) error {
	return s.write(record[Entry]{From: from, To: to})
}

// Set durably stores a value under a key.
func (s *Store[Entry]) Set(key, value []byte) error {
	return s.write(record[Entry]{Key: string(key), Value: slices.Clone(value)})
}

// errNotFound has the text that hashicorp/raft looks for.
var errNotFound = errors.New("not found")

// Get returns the value of a key.
func (s *Store[Entry]) Get(key []byte) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if value, found := s.kept.Values[string(key)]; found {
		return value, nil
	}
	return nil, errNotFound
}

// SetUint64 is Set for a number.
func (s *Store[Entry]) SetUint64(key []byte, value uint64) error {
	return s.Set(key, binary.BigEndian.AppendUint64(nil, value))
}

// GetUint64 is Get for a number.
func (s *Store[Entry]) GetUint64(key []byte) (uint64, error) {
	value, err := s.Get(key)
	if err != nil {
		return 0, err
	}
	return binary.BigEndian.Uint64(value), nil
}
