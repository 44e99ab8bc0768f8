package explore

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"slices"
	"sync"

	"github.com/cespare/xxhash/v2"

	"coup/raftnode/raft"
	"coup/raftnode/raft/invariant"
)

// prefixes holds the hash of each log prefix under each renaming. Neither existing identifier would work: index and
// term identify an entry only within one history, and an entry's checksum depends on node names.
type prefixes struct {
	sync.RWMutex
	known map[invariant.Mark][]uint64
}

func markOf(b raft.Base) invariant.Mark {
	return invariant.Mark{Index: b.Index, Term: b.Term, Checksum: b.Checksum}
}

func markOfEntry(e *raft.Entry) invariant.Mark {
	return invariant.Mark{Index: e.Index, Term: e.Term, Checksum: e.Checksum}
}

// noteEntries computes the prefix hashes for entries that are about to extend or overwrite a disk's log.
func (x *world) noteEntries(d *disk, entries []raft.Entry) {
	if len(entries) == 0 {
		return
	}
	before := markOf(d.base)
	if at := entries[0].Index - 1; at > d.base.Index {
		before = markOfEntry(&d.entries[at-d.base.Index-1])
	}
	for i := range entries {
		e := &entries[i]
		end := markOfEntry(e)
		if _, known := x.prefix(end); !known {
			was, _ := x.prefix(before)
			hashes := make([]uint64, len(x.renamings))
			for j, names := range x.renamings {
				b := binary.LittleEndian.AppendUint64(nil, was[j])
				hashes[j] = xxhash.Sum64(appendEntry(b, e, names))
			}
			x.prefixes.Lock()
			x.prefixes.known[end] = hashes
			x.prefixes.Unlock()
		}
		before = end
	}
}

func (x *world) prefix(end invariant.Mark) (hashes []uint64, known bool) {
	x.prefixes.RLock()
	defer x.prefixes.RUnlock()
	hashes, known = x.prefixes.known[end]
	return hashes, known
}

func (x *world) appendPrefix(b []byte, end invariant.Mark, renaming int) []byte {
	hashes, known := x.prefix(end)
	if !known {
		panic(fmt.Sprintf("entry %v is in no log", end))
	}
	return binary.LittleEndian.AppendUint64(binary.AppendUvarint(b, end.Index), hashes[renaming])
}

func appendEntry(b []byte, e *raft.Entry, names []raft.NodeID) []byte {
	b = append(binary.AppendUvarint(b, e.Term), byte(e.Type))
	if e.Type != raft.EntryConfiguration {
		return append(b, e.Data...)
	}
	var c raft.Configuration
	if err := json.Unmarshal(e.Data, &c); err != nil {
		panic(fmt.Sprintf("entry %d has no configuration: %v", e.Index, err))
	}
	return appendConfiguration(b, &c, slices.Clip(names))
}
