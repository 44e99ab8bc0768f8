package store

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"coup/raftnode/raft"
)

// marks tracks the log's checkpoint, or mark: a persisted position up to which the log has been verified. Startup reads
// only the entries after the mark, however long the log is. Earlier entries are verified when they are read.
type marks struct {
	last           uint64   // index of the marked entry; 0 if there is no mark
	since          int      // approximate bytes of entries after the mark
	outdated       bool     // the marked entry has been overwritten
	configurations []uint64 // indexes of the log's configuration entries
}

// keyMark is stored among the chunks, under an unreferenced generation. A version that does not know about marks
// deletes it as garbage, and so cannot leave a stale mark behind. Real generations count up from 1 and never get this
// high.
var keyMark = keyOfChunk(generationOfMark, 0)

const generationOfMark = 1 << 62

// after returns m updated for a Save of entries.
func (m marks) after(entries []raft.Entry) marks {
	if len(entries) == 0 {
		return m
	}
	m.configurations = m.configurations[:len(m.configurations):len(m.configurations)]
	for n := len(m.configurations); n > 0 && m.configurations[n-1] >= entries[0].Index; n-- {
		m.configurations = m.configurations[: n-1 : n-1]
	}
	for i := range entries {
		if entries[i].Type == raft.EntryConfiguration {
			m.configurations = append(m.configurations, entries[i].Index)
		}
	}
	m.since += sizeOf(entries)
	m.outdated = m.outdated || entries[0].Index <= m.last
	return m
}

// dropTo forgets the configuration entries up to index, after the log has been compacted.
func (m *marks) dropTo(index uint64) {
	for len(m.configurations) > 0 && m.configurations[0] <= index {
		m.configurations = m.configurations[1:]
	}
}

// put adds a mark for end, the log's last entry, to b if one is due.
func (m *marks) put(b *pebble.Batch, end chain, every int) error {
	if m.since < every && !m.outdated {
		return nil
	}
	value := binary.BigEndian.AppendUint32(nil, end.checksum)
	for _, n := range append([]uint64{end.index, end.term}, m.configurations...) {
		value = binary.AppendUvarint(value, n)
	}
	m.last, m.since, m.outdated = end.index, 0, false
	return b.Set(keyMark, value, nil)
}

// mark writes a mark for the end of the log if one is due.
func (p *pebbleStore) mark(i *inventory) error {
	if err := p.apply(128, func(b *pebble.Batch) error { return i.marks.put(b, i.extent.end, p.bulk.mark) }); err != nil {
		p.failed = fmt.Errorf("store: marking the log: %w", err)
	}
	return p.failed
}

// readMark returns the mark on disk and the position that it marks. Both are zero if there is no mark.
func (p *pebbleStore) readMark() (m marks, end chain, err error) {
	value, closer, err := p.db.Get(keyMark)
	if errors.Is(err, pebble.ErrNotFound) {
		return m, end, nil
	}
	if err != nil {
		return m, end, p.explain("the log's mark", fmt.Errorf("store: reading the log's mark: %w", err))
	}
	var numbers []uint64
	if len(value) > 4 {
		end.checksum = binary.BigEndian.Uint32(value)
		for rest := value[4:]; len(rest) > 0; {
			n, size := binary.Uvarint(rest)
			if size <= 0 {
				numbers = nil
				break
			}
			numbers, rest = append(numbers, n), rest[size:]
		}
	}
	if err := closer.Close(); err != nil {
		return m, end, err
	}
	if len(numbers) < 2 {
		return m, end, p.corrupt("the log", "its mark is malformed")
	}
	end.index, end.term = numbers[0], numbers[1]
	return marks{last: end.index, configurations: numbers[2:]}, end, nil
}
