package node

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"math"
	"os"
	"strings"
	"sync/atomic"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"coup/host"
)

// storage keeps the Raft log in memory and on disk. The disk holds the latest snapshot and a write-ahead log (WAL) of
// everything after it. Both are replaced by writing a temporary file and renaming it, the snapshot first.
type storage struct {
	*raft.MemoryStorage
	defects
	disk  host.Disk
	wal   host.File
	dirty bool // the WAL has records that must still be synced

	syncing    atomic.Bool // an fsync is in progress; only SlowSyncAbandoned sets it
	superseded bool        // recovery found that a snapshot had replaced the log in the WAL
}

const walName = "wal"

// The types of records. A WAL starts with a base record, which has the index of the snapshot that precedes it.
const (
	recordBase byte = iota + 1
	recordEntry
	recordHardState
	recordSnapshot
)

const recordHeader = 8 // length and checksum

func appendRecord(buffer []byte, kind byte, m proto.Message) []byte {
	body, err := proto.MarshalOptions{}.MarshalAppend([]byte{kind}, m)
	if err != nil {
		panic(err)
	}
	buffer = binary.BigEndian.AppendUint32(buffer, uint32(len(body)))
	buffer = binary.BigEndian.AppendUint32(buffer, crc32.ChecksumIEEE(body))
	return append(buffer, body...)
}

// nextRecord splits off the first record. ok is false if that record is incomplete or damaged.
func nextRecord(data []byte) (kind byte, body, rest []byte, ok bool) {
	if len(data) <= recordHeader {
		return 0, nil, data, false
	}
	size := int(binary.BigEndian.Uint32(data))
	if size == 0 || size > len(data)-recordHeader {
		return 0, nil, data, false
	}
	body = data[recordHeader : recordHeader+size]
	if crc32.ChecksumIEEE(body) != binary.BigEndian.Uint32(data[4:]) {
		return 0, nil, data, false
	}
	return body[0], body[1:], data[recordHeader+size:], true
}

// openStorage recovers the log from the disk. On an empty disk it saves bootstrap, unless that is nil.
func openStorage(disk host.Disk, d defects, bootstrap *raftpb.Snapshot) (*storage, error) {
	s := &storage{MemoryStorage: raft.NewMemoryStorage(), disk: disk, defects: d}
	// The previous process may have exited between a rename and the sync of the directory.
	if err := errors.Join(disk.MkdirAll(".", 0o755), s.syncDirectory()); err != nil {
		return nil, err
	}
	snapshot, err := s.loadSnapshot()
	if err != nil {
		return nil, err
	}
	wal, err := s.readFile(walName)
	s.canary.Start(!errors.Is(err, fs.ErrNotExist))
	if s.ignoresReadError(err) {
		err = nil
	}
	started := err == nil
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if snapshot == nil && bootstrap != nil {
		if s.bug.Has(BootstrapNotAtomic) {
			if started {
				return nil, errors.New("the data directory is initialized but has no members")
			}
			if err := s.rewriteWAL(); err != nil {
				return nil, err
			}
		}
		if snapshot, err = bootstrap, s.saveSnapshot(bootstrap); err != nil {
			return nil, err
		}
	}
	if snapshot != nil {
		if s.bug.Has(MembersFromFlags) && bootstrap != nil {
			snapshot.Metadata.ConfState = bootstrap.Metadata.ConfState
		}
		if err := s.ApplySnapshot(snapshot); err != nil {
			return nil, err
		}
	}
	torn, err := s.replay(wal, snapshot.GetMetadata())
	if err == nil && started {
		err = s.mishandleRecovery(snapshot.GetMetadata().GetIndex())
	}
	if err != nil {
		return nil, err
	}
	if s.superseded = s.superseded && started; s.superseded && s.bug.Has(SupersededWALKept) {
		return s, s.keepWAL(wal)
	}
	if torn && s.bug.Has(TornTailKept) {
		if s.wal, err = disk.OpenFile(walName, os.O_WRONLY, 0); err == nil {
			_, err = s.wal.Seek(0, io.SeekEnd)
		}
		return s, err
	}
	// Rewriting drops a torn tail, and makes records durable that were read from the page cache.
	return s, s.rewriteWAL()
}

// replay loads the records that follow a snapshot. It reports whether the WAL ends in a damaged record.
func (s *storage) replay(wal []byte, snapshot *raftpb.SnapshotMetadata) (torn bool, err error) {
	var base uint64
	var entries []*raftpb.Entry // from base+1
	hard := &raftpb.HardState{}
	for len(wal) > 0 && !torn {
		kind, body, rest, ok := nextRecord(wal)
		wal, torn = rest, !ok
		switch kind {
		case recordBase:
			var m raftpb.SnapshotMetadata
			err = proto.Unmarshal(body, &m)
			base = m.GetIndex()
		case recordHardState:
			err = proto.Unmarshal(body, hard)
		case recordEntry:
			e := &raftpb.Entry{}
			err = proto.Unmarshal(body, e)
			switch at := e.GetIndex() - base - 1; {
			case at > uint64(len(entries)):
				return false, fmt.Errorf("the WAL has a gap before entry %d", e.GetIndex())
			case at == uint64(len(entries)) || !s.bug.Has(OverwrittenEntriesReturn):
				entries = append(entries[:at], e)
			}
		}
		if err != nil {
			return false, err
		}
	}
	if torn && s.bug.Has(TornTailFatal) {
		return true, errors.New("the WAL has a record with a wrong checksum")
	}
	switch covered := snapshot.GetIndex() - base; {
	case base > snapshot.GetIndex():
		return false, fmt.Errorf("the WAL starts after entry %d, but the snapshot ends at %d", base, snapshot.GetIndex())
	case covered > uint64(len(entries)) || covered > 0 && entries[covered-1].GetTerm() != snapshot.GetTerm():
		entries, s.superseded = nil, true // a snapshot from the leader replaced this log
	default:
		entries = entries[covered:]
	}
	if err := s.sealedReplay(hard, snapshot); err != nil {
		return false, err
	}
	if hard.GetTerm() < snapshot.GetTerm() {
		hard.Term, hard.Vote = new(snapshot.GetTerm()), nil
	}
	hard.Commit = new(max(hard.GetCommit(), snapshot.GetIndex()))
	switch {
	case s.bug.Has(ReplayUncommitted):
		hard.Commit = new(snapshot.GetIndex() + uint64(len(entries)))
	case s.bug.Has(VoteNotPersisted):
		hard.Term, hard.Vote = new(snapshot.GetTerm()), nil
		if len(entries) > 0 {
			hard.Term = new(entries[len(entries)-1].GetTerm())
		}
	}
	entries = s.mishandleReplay(entries, hard.GetCommit(), base < snapshot.GetIndex())
	return torn, errors.Join(s.Append(entries), s.SetHardState(hard))
}

// save makes the snapshot, entries and hard state of a Ready durable.
func (s *storage) save(ready raft.Ready, leader bool) error {
	s.watchSave(ready)
	if err := s.saveHardStateFirst(ready); err != nil {
		return err
	}
	received := !raft.IsEmptySnap(ready.Snapshot)
	if received {
		if err := s.ApplySnapshot(ready.Snapshot); err != nil {
			return err
		}
	}
	var records []byte
	for _, e := range ready.Entries {
		records = appendRecord(records, recordEntry, e)
	}
	err := s.Append(ready.Entries)
	if !raft.IsEmptyHardState(ready.HardState) {
		records = appendRecord(records, recordHardState, ready.HardState)
		err = errors.Join(err, s.SetHardState(ready.HardState))
	}
	switch {
	case err != nil:
		return err
	case received && s.bug.Has(ReceivedSnapshotNotSaved):
		return s.rewriteWAL()
	case received:
		return s.checkpoint(ready.Snapshot)
	case len(records) == 0:
		return nil
	}
	if _, err := s.wal.Write(records); err != nil {
		return err
	}
	s.dirty = s.dirty || ready.MustSync
	if s.bug.Has(SyncOnTimer) || s.bug.Has(FollowerAcksBeforeSync) && !leader {
		return nil // the next tick syncs
	}
	if err = s.sync(); err == nil && len(ready.Entries) > 0 {
		s.watchSaved()
	}
	return err
}

// sync makes the WAL durable.
func (s *storage) sync() error {
	if !s.dirty {
		return nil
	}
	if s.dirty = false; s.bug.Has(SlowSyncAbandoned) {
		return s.syncImpatiently()
	}
	if err := s.wal.Sync(); !s.bug.Has(SyncErrorIgnored) {
		return err
	}
	return nil
}

// checkpoint saves the snapshot that the memory already has, and removes the files that it supersedes.
func (s *storage) checkpoint(snapshot *raftpb.Snapshot) error {
	steps := []func() error{func() error { return s.mishandleSnapshotError(s.saveSnapshot(snapshot)) }, s.rewriteWAL}
	if s.bug.Has(CompactBeforeSnapshot) {
		steps[0], steps[1] = steps[1], steps[0]
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	names, err := s.snapshots()
	for _, name := range names[:max(len(names)-1, 0)] {
		err = errors.Join(err, s.disk.Remove(name))
	}
	return err
}

func (s *storage) saveSnapshot(snapshot *raftpb.Snapshot) error {
	file, err := s.replace(fmt.Sprintf("%016d.snap", snapshot.GetMetadata().GetIndex()),
		appendRecord(nil, recordSnapshot, snapshot), !s.bug.Has(SnapshotNotSynced))
	if err != nil {
		return err
	}
	return file.Close()
}

// rewriteWAL replaces the WAL with one that holds what the memory has after its snapshot.
func (s *storage) rewriteWAL() error {
	snapshot, _ := s.Snapshot()
	base := snapshot.GetMetadata().GetIndex()
	records := appendRecord(nil, recordBase, &raftpb.SnapshotMetadata{Index: &base})
	if last, _ := s.LastIndex(); last > base {
		entries, err := s.Entries(base+1, last+1, math.MaxUint64)
		if err != nil {
			return err
		}
		for _, e := range entries {
			records = appendRecord(records, recordEntry, e)
		}
	}
	if hard, _, _ := s.InitialState(); !raft.IsEmptyHardState(hard) {
		records = appendRecord(records, recordHardState, hard)
	}
	file, err := s.replace(walName, records, true)
	if err != nil {
		return err
	}
	s.watchRewritten()
	s.close()
	s.wal, s.dirty = file, false
	return nil
}

// replace atomically gives a file new content, and returns it open for appending.
func (s *storage) replace(name string, content []byte, sync bool) (host.File, error) {
	file, err := s.disk.OpenFile(name+".tmp", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return nil, err
	}
	if _, err = file.Write(content); err == nil && sync {
		err = file.Sync()
	}
	if err == nil {
		err = s.disk.Rename(name+".tmp", name)
	}
	if err == nil {
		err = s.syncDirectory()
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}

func (s *storage) syncDirectory() error {
	directory, err := s.disk.OpenFile(".", os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	return errors.Join(directory.Sync(), directory.Close())
}

// snapshots returns the names of the snapshot files, oldest first.
func (s *storage) snapshots() (names []string, err error) {
	all, err := s.disk.ReadDir(".")
	s.watchFiles(all)
	for _, name := range all {
		if strings.HasSuffix(name, ".snap") ||
			strings.HasSuffix(name, ".snap.tmp") && s.bug.Has(TemporarySnapshotLoaded) {
			names = append(names, name)
		}
	}
	return names, err
}

// loadSnapshot returns the latest snapshot, or nil if there is none.
func (s *storage) loadSnapshot() (*raftpb.Snapshot, error) {
	names, err := s.snapshots()
	if err != nil || len(names) == 0 {
		return nil, err
	}
	name := names[len(names)-1]
	data, err := s.readFile(name)
	if err != nil {
		return nil, err
	}
	_, body, _, ok := nextRecord(data)
	if !ok {
		return nil, fmt.Errorf("snapshot %s is damaged", name)
	}
	snapshot := &raftpb.Snapshot{}
	return snapshot, proto.Unmarshal(body, snapshot)
}

func (s *storage) readFile(name string) ([]byte, error) {
	file, err := s.disk.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return io.ReadAll(file)
}

func (s *storage) close() {
	if s.wal != nil {
		_ = s.wal.Close() // everything that was acknowledged is synced
	}
}
