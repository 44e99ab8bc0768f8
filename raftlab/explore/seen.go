package explore

import "sync/atomic"

// seen is a set of state hashes. It is safe for concurrent use, except for grow.
type seen struct {
	slots []uint64 // 0 marks a free slot; the length is a power of two
	count atomic.Int64
}

func newSeen(slots int) *seen { return &seen{slots: make([]uint64, slots)} }

// add inserts a hash and reports whether it was new.
func (s *seen) add(hash uint64) bool {
	mask := uint64(len(s.slots) - 1)
	for at := hash & mask; ; at = (at + 1) & mask {
		switch found := atomic.LoadUint64(&s.slots[at]); {
		case found == hash:
			return false
		case found != 0:
			continue
		}
		if atomic.CompareAndSwapUint64(&s.slots[at], 0, hash) {
			s.count.Add(1)
			return true
		}
		if atomic.LoadUint64(&s.slots[at]) == hash {
			return false
		}
	}
}

// full reports whether the set must grow before n more hashes are added.
func (s *seen) full(n int) bool { return int(s.count.Load())+n > len(s.slots)/10*7 }

// grow doubles the set's capacity. The caller must have exclusive access.
func (s *seen) grow() {
	old := s.slots
	s.slots = make([]uint64, 2*len(old))
	s.count.Store(0)
	for _, hash := range old {
		if hash != 0 {
			s.add(hash)
		}
	}
}

func (s *seen) bytes() int64 { return 8 * int64(len(s.slots)) }
