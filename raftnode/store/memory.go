package store

import (
	"fmt"
	"slices"

	"coup/raftnode/raft"
)

// Memory is an in-memory Store. It models the disk, not the process: Close keeps the content but clears any failure and
// any unpublished snapshot, so a restarted node can reuse the same Memory.
//
// Memory does not copy the entry data and configurations that it stores or returns. Callers must not modify them.
type Memory struct {
	extent extent
	// The elements of these slices are never overwritten, because clones and readers share them.
	entries  []raft.Entry // from base.Index+1 on
	latest   []raft.Chunk // chunks of the latest snapshot
	taken    []raft.Chunk
	received []raft.Chunk
	failed   error // the first write error
}

var _ Store = (*Memory)(nil)

// NewMemory returns an empty store.
func NewMemory() *Memory { return &Memory{} }

// Clone returns a store with m's current content, as a restarted process would find it: without any failure or
// unpublished snapshot. The two stores share their existing data but not later writes. Clone takes constant time.
func (m *Memory) Clone() *Memory {
	c := &Memory{
		extent:   m.extent,
		entries:  slices.Clip(m.entries),
		latest:   slices.Clip(m.latest),
		received: slices.Clip(m.received),
	}
	c.extent.taken = content{}
	return c
}

// Load implements raft.Storage.
func (m *Memory) Load() (raft.State, error) {
	if m.failed != nil {
		return raft.State{}, m.failed
	}
	var configurations []raft.Entry
	c := chainOf(m.extent.base)
	for _, e := range m.entries {
		var err error
		if c, err = c.next(e); err != nil {
			return raft.State{}, corruptMemory(err)
		}
		if e.Type == raft.EntryConfiguration {
			configurations = append(configurations, e)
		}
	}
	var whole content
	for _, chunk := range m.latest {
		var err error
		if whole, err = whole.with(chunk); err != nil {
			return raft.State{}, corruptMemory(err)
		}
	}
	if err := whole.wholeOf(m.extent.snapshot); err != nil {
		return raft.State{}, corruptMemory(err)
	}
	return m.extent.state(configurations), nil
}

func corruptMemory(err error) error {
	return &CorruptionError{Where: "memory", What: err.Error(), Remedy: remedy}
}

// Entries implements raft.Storage. Only an entry's data counts toward maxBytes.
func (m *Memory) Entries(lo, hi uint64, maxBytes int) ([]raft.Entry, error) {
	if m.failed != nil {
		return nil, m.failed
	}
	if err := m.extent.holds(lo, hi); err != nil {
		return nil, err
	}
	from := m.extent.base.Index + 1
	found := m.entries[lo-from : hi-from]
	left := budget{maxBytes}
	for i, e := range found {
		if !left.fits(e, i == 0) {
			found = found[:i]
			break
		}
	}
	return slices.Clip(found), nil
}

// Snapshot implements raft.Storage.
func (m *Memory) Snapshot() (raft.Snapshot, error) {
	return m.extent.snapshot, m.failed
}

// Chunk implements raft.Storage.
func (m *Memory) Chunk(index, number uint64) (raft.Chunk, error) {
	if m.failed != nil {
		return raft.Chunk{}, m.failed
	}
	if err := m.extent.chunkOf(index, number); err != nil {
		return raft.Chunk{}, err
	}
	return m.latest[number], nil
}

// Bootstrap implements Store.
func (m *Memory) Bootstrap(base raft.Base) error {
	if m.failed != nil {
		return m.failed
	}
	if m.extent.bootstrapped {
		return ErrNotEmpty
	}
	x, _, err := bootstrap(base)
	if err != nil {
		return err
	}
	m.extent = x
	return nil
}

// Save implements Store.
func (m *Memory) Save(hs *raft.HardState, entries []raft.Entry) error {
	next, err := m.extent.after(hs, entries, m.at)
	if err := m.settle(next, err); err != nil {
		return err
	}
	if len(entries) > 0 {
		m.entries = append(upTo(m.entries, entries[0].Index-m.extent.base.Index-1), entries...)
	}
	return nil
}

// TakeChunk implements Store.
func (m *Memory) TakeChunk(c raft.Chunk) error {
	next, err := m.extent.withChunk(c)
	if err := m.settle(next, err); err != nil {
		return err
	}
	c.Data = slices.Clone(c.Data)
	m.taken = append(upTo(m.taken, c.Number), c)
	return nil
}

// Publish implements Store.
func (m *Memory) Publish(s raft.Snapshot) error {
	next, err := m.extent.publish(s, m.at)
	if err := m.settle(next, err); err != nil {
		return err
	}
	m.latest, m.taken = m.taken, nil
	m.received = upTo(m.received, next.received.next)
	return nil
}

// Gather implements Store.
func (m *Memory) Gather(g raft.ReceivedChunk) error {
	next, err := m.extent.gather(g)
	if err := m.settle(next, err); err != nil {
		return err
	}
	m.received = append(upTo(m.received, g.Chunk.Number), g.Chunk)
	return nil
}

// Install implements Store.
func (m *Memory) Install(s raft.Snapshot, hs *raft.HardState) error {
	next, err := m.extent.install(s, hs)
	if err := m.settle(next, err); err != nil {
		return err
	}
	m.entries, m.latest, m.taken, m.received = nil, m.received, nil, nil
	return nil
}

// Compact implements Store.
func (m *Memory) Compact(base raft.Base) error {
	before := m.extent.base.Index
	next, err := m.extent.compact(base, m.at)
	if err := m.settle(next, err); err != nil {
		return err
	}
	m.entries = m.entries[next.base.Index-before:]
	return nil
}

// Damage simulates disk corruption by flipping one bit in the data or checksum of an entry or of a chunk of the latest
// snapshot. Earlier clones of m are not affected. It returns a description of what it corrupted, or "" if the store is
// empty. draw must return a random number in [0, n).
func (m *Memory) Damage(draw func(n int) int) (what string) {
	if len(m.entries)+len(m.latest) == 0 {
		return ""
	}
	var data *[]byte
	var checksum *uint32
	if i := draw(len(m.entries) + len(m.latest)); i < len(m.entries) {
		m.entries = slices.Clone(m.entries)
		data, checksum, what = &m.entries[i].Data, &m.entries[i].Checksum, fmt.Sprintf("entry %d", m.entries[i].Index)
	} else {
		i -= len(m.entries)
		m.latest = slices.Clone(m.latest)
		data, checksum, what = &m.latest[i].Data, &m.latest[i].Checksum, fmt.Sprintf("chunk %d of the snapshot", i)
	}
	bit := draw(32 + 8*len(*data))
	if bit < 32 {
		*checksum ^= 1 << bit
		return what
	}
	bit -= 32
	*data = slices.Clone(*data)
	(*data)[bit/8] ^= 1 << (bit % 8)
	return what
}

func (m *Memory) at(index uint64) (chain, error) {
	if index == m.extent.base.Index {
		return chainOf(m.extent.base), nil
	}
	return chainAt(m.entries[index-m.extent.base.Index-1]), nil
}

// settle completes a write: it makes next the current extent, or fails the store permanently if err is not nil.
func (m *Memory) settle(next extent, err error) error {
	if m.failed == nil {
		m.failed = err
	}
	if m.failed == nil {
		m.extent = next
	}
	return m.failed
}

// Close implements Store.
func (m *Memory) Close() error {
	m.failed = nil
	m.extent.taken, m.taken = content{}, nil
	return nil
}

// upTo truncates s to n elements. If it drops any, it also clips the capacity, so that append does not overwrite them.
func upTo[T any](s []T, n uint64) []T {
	if n < uint64(len(s)) {
		return s[:n:n]
	}
	return s
}
