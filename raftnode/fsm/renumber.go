package fsm

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
)

// Renumber rewrites a snapshot's content so that its applied index is higher. Existing keys, sessions and items keep
// their revisions, and all later changes get higher ones. The content may be passed in pieces of any size.
type Renumber struct {
	By uint64 // number of entries to add to the applied index

	begun    bool // the header has been processed
	held     []byte
	checksum uint32 // checksum of all output so far
}

// Next consumes the next piece of input, and returns the output that is ready, which may be empty. The output is valid
// until the next call.
func (r *Renumber) Next(data []byte) ([]byte, error) {
	const before = len(magic) + 1 + 8 // version and hash
	whole := append(r.held, data...)
	r.held = nil
	if !r.begun {
		if len(whole) <= before {
			r.held = whole
			return nil, nil
		}
		applied, length := binary.Uvarint(whole[before:])
		switch {
		case length == 0:
			r.held = whole
			return nil, nil
		case length < 0 || string(whole[:len(magic)]) != magic || applied+r.By < applied:
			return nil, fmt.Errorf("%w: the snapshot header is missing", errDamagedSnapshot)
		}
		r.begun = true
		header := binary.AppendUvarint(append([]byte(nil), whole[:before]...), applied+r.By)
		whole = append(header, whole[before+length:]...)
	}
	ready := max(0, len(whole)-crc32.Size) // the last bytes may be the old checksum
	r.held = append(r.held, whole[ready:]...)
	r.checksum = crc32.Update(r.checksum, castagnoli, whole[:ready])
	return whole[:ready], nil
}

// End returns the last piece of the new content.
func (r *Renumber) End() []byte { return binary.LittleEndian.AppendUint32(nil, r.checksum) }
