package explore

// A block is a packed sequence of states from one level of the search.
type block []uint32

const blockWords = 1 << 14

// pack appends a state to a block: first its fixed-size fields, then its messages.
func (x *world) pack(b block, s *state) block {
	if b == nil {
		b = make(block, 0, blockWords+256)
	}
	b = append(b, s.number, s.past, uint32(s.left), uint32(s.left>>32), s.last.order,
		uint32(s.last.node)<<16|uint32(len(s.messages)), uint32(s.fresh), uint32(s.fresh>>32))
	b = append(b, s.nodes[:len(x.names)]...)
	return append(b, s.messages...)
}

// unpack decodes the first state of a block into s, and returns the rest of the block.
func (x *world) unpack(b block, s *state) (rest block) {
	s.number, s.past, s.left = b[0], b[1], uint64(b[2])|uint64(b[3])<<32
	s.last = step{order: b[4], node: uint8(b[5] >> 16)}
	messages := int(b[5] & 0xffff)
	s.fresh = uint64(b[6]) | uint64(b[7])<<32
	b = b[8:]
	copy(s.nodes[:], b[:len(x.names)])
	b = b[len(x.names):]
	s.messages = append(s.messages[:0], b[:messages]...)
	x.total(s)
	return b[messages:]
}
