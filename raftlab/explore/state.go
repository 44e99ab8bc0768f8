package explore

import (
	"slices"

	"github.com/cespare/xxhash/v2"

	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
	"coup/raftnode/raft/invariant"
)

// world holds the configuration and the tables that all states share.
type world struct {
	bounds    Bounds
	plant     func(*disk)
	anyOrder  bool
	names     []raft.NodeID
	renamings [][]raft.NodeID // permutations of names that preserve initial roles; the first is names
	nodes     table[node]
	messages  table[message]
	pasts     table[past]
	prefixes  prefixes
	effects   effects
	changes   [][]confchange.Change
}

// A past is the history that the invariants need and that cannot be derived from the nodes' current states.
type past struct {
	*invariant.Past
	hashes []uint64 // one per renaming
}

const maxRenamings = 24

// A state is a state of the whole cluster. Its nodes, messages and past are numbers in the world's tables.
type state struct {
	number   uint32 // index in the trail
	nodes    [maxNodes]uint32
	past     uint32
	left     uint64 // remaining budget of each bound, four bits each
	messages []uint32
	last     step
	fresh    uint64 // bit set of the messages that the last step added
	sums     [maxRenamings]uint64
}

// step is what the partial-order reduction needs to know about a step; see order.go.
type step struct {
	order uint32 // rank; 0 if other steps may depend on it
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

// tally updates a state's hash sums by replacing the hashes gone with come.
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

func (x *world) removeMessage(s *state, at int) {
	for i, h := range x.messages.at(s.messages[at]).hashes {
		s.sums[i] -= h
	}
	s.messages = slices.Delete(s.messages, at, at+1)
}

// total recomputes a state's hash sums from scratch.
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

// hash returns a hash of s that is the same for all renamings of the nodes. It is never 0.
func (x *world) hash(s *state) uint64 {
	least := slices.Min(s.sums[:len(x.renamings)])
	h := (least ^ s.left*0x9e3779b97f4a7c15) * 0xbf58476d1ce4e5b9
	h ^= h >> 31
	return max(1, h*0x94d049bb133111eb)
}

// keepPast interns a past and returns its number.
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

// orders returns all permutations of names.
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
