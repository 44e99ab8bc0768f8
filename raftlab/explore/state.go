package explore

import (
	"slices"

	"github.com/cespare/xxhash/v2"

	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
	"coup/raftnode/raft/invariant"
)

// world is what all states have in common.
type world struct {
	bounds    Bounds
	plant     func(*disk)
	anyOrder  bool
	names     []raft.NodeID
	renamings [][]raft.NodeID // the names in every order that the beginning allows; the first is names
	nodes     table[node]
	messages  table[message]
	pasts     table[past]
	prefixes  prefixes
	effects   effects
	changes   [][]confchange.Change
}

// past is what has happened, as far as the nodes do not tell it.
type past struct {
	*invariant.Past
	hashes []uint64 // by renaming
}

const maxRenamings = 24

// state is the whole cluster. Nodes, messages and the past are numbers of what the world keeps.
type state struct {
	number   uint32 // in the trail
	nodes    [maxNodes]uint32
	past     uint32
	left     uint64 // of each bound, four bits
	messages []uint32
	last     step
	fresh    uint64 // which of the messages the last step has sent, and were not there before
	sums     [maxRenamings]uint64
}

// step is what the reduction needs to know of the last one; see order.go.
type step struct {
	order uint32 // 0 for one that others may depend on
	node  uint8
}

func (s *state) has(b bound) bool { return s.left>>(4*b)&15 > 0 }

func (x *world) spend(s *state, b bound) {
	s.left -= 1 << (4 * b)
}

func (x *world) setNode(s *state, place uint8, number uint32) {
	x.tally(s, x.nodes.at(s.nodes[place]).hashes, x.nodes.at(number).hashes)
	s.nodes[place] = number
}

func (x *world) setPast(s *state, number uint32) {
	x.tally(s, x.pasts.at(s.past).hashes, x.pasts.at(number).hashes)
	s.past = number
}

// tally takes what is gone out of the sums, and what has come into them.
func (x *world) tally(s *state, gone, come []uint64) {
	for i := range x.renamings {
		s.sums[i] += come[i] - gone[i]
	}
}

func (x *world) send(s *state, l uint32) {
	for i, h := range x.messages.at(l).hashes {
		s.sums[i] += h
	}
	s.messages = append(s.messages, l)
}

func (x *world) take(s *state, at int) {
	for i, h := range x.messages.at(s.messages[at]).hashes {
		s.sums[i] -= h
	}
	s.messages = slices.Delete(s.messages, at, at+1)
}

// total makes the sums anew.
func (x *world) total(s *state) {
	for i := range x.renamings {
		sum := x.pasts.at(s.past).hashes[i]
		for place := range x.names {
			sum += x.nodes.at(s.nodes[place]).hashes[i]
		}
		for _, l := range s.messages {
			sum += x.messages.at(l).hashes[i]
		}
		s.sums[i] = sum
	}
}

// hash tells states apart, but for who is called what. It is never 0.
func (x *world) hash(s *state) uint64 {
	least := slices.Min(s.sums[:len(x.renamings)])
	h := (least ^ s.left*0x9e3779b97f4a7c15) * 0xbf58476d1ce4e5b9
	h ^= h >> 31
	return max(1, h*0x94d049bb133111eb)
}

// keepPast gives a past its number.
func (x *world) keepPast(p *invariant.Past) uint32 {
	kept := &past{p, make([]uint64, len(x.renamings))}
	for i, names := range x.renamings {
		d := xxhash.New()
		p.Words(func(id raft.NodeID) uint64 { return uint64(slices.Index(names, id)) }, func(word uint64) {
			var b [8]byte
			for j := range b {
				b[j] = byte(word >> (8 * j))
			}
			_, _ = d.Write(b[:])
		})
		end, _ := x.prefix(p.End())
		kept.hashes[i] = d.Sum64() + end[i]
	}
	return x.pasts.keep(kept.hashes[0], kept)
}

// orders are all orders of names.
func orders(names []raft.NodeID) (all [][]raft.NodeID) {
	if len(names) == 0 {
		return [][]raft.NodeID{nil}
	}
	for i := range names {
		for _, rest := range orders(slices.Delete(slices.Clone(names), i, i+1)) {
			all = append(all, append([]raft.NodeID{names[i]}, rest...))
		}
	}
	return all
}
