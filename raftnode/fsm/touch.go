package fsm

import (
	"encoding/binary"
	"slices"
)

// EncodeSessions encodes session IDs for the Value of a Command or Result, as sorted deltas. It sorts ids in place.
func EncodeSessions(ids []uint64) string {
	slices.Sort(ids)
	var data []byte
	before := uint64(0)
	for _, id := range slices.Compact(ids) {
		data = binary.AppendUvarint(data, id-before)
		before = id
	}
	return textOf(data)
}

// DecodeSessions is the inverse of EncodeSessions. Errors wrap ErrDamaged.
func DecodeSessions(text string) (ids []uint64, err error) {
	in := textReader(text)
	in.sessions(func(id uint64) { ids = append(ids, id) })
	return ids, in.end()
}

func (r *reader) sessions(use func(id uint64)) {
	for id := uint64(0); len(r.data) > 0 && !r.failed(); {
		next := id + r.number()
		if next <= id {
			r.refuse("its sessions are not in order")
		}
		if id = next; !r.failed() {
			use(id)
		}
	}
}

// touch marks a session as used by the entry at index, and reports whether the session is open.
func (s *KV) touch(index, id uint64) bool {
	c := s.sessions.change(id)
	if c == nil {
		return false
	}
	c.last, c.used = s.time, index
	return true
}

func (s *KV) touchAll(index uint64, ids string) Result {
	var ended []uint64
	in := textReader(ids)
	in.sessions(func(id uint64) {
		if !s.touch(index, id) {
			ended = append(ended, id)
		}
	})
	return Result{Value: EncodeSessions(ended)}
}
