package explore

import (
	"sync"
	"sync/atomic"
)

// A table interns values by hash and assigns them consecutive numbers. Lookup by number takes no lock.
type table[T any] struct {
	mu      sync.Mutex
	numbers map[uint64]uint32
	pages   [1 << 14]atomic.Pointer[[pageSize]*T]
	next    uint32
}

const pageSize = 1 << 13

func (t *table[T]) at(number uint32) *T { return t.pages[number/pageSize].Load()[number%pageSize] }

// keep returns the number of the value with the given hash, storing v if there is none.
func (t *table[T]) keep(hash uint64, v *T) uint32 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if n, known := t.numbers[hash]; known {
		return n
	}
	if t.numbers == nil {
		t.numbers = make(map[uint64]uint32)
	}
	n := t.next
	page := t.pages[n/pageSize].Load()
	if page == nil {
		page = new([pageSize]*T)
		t.pages[n/pageSize].Store(page)
	}
	page[n%pageSize] = v
	t.numbers[hash] = n
	t.next++
	return n
}

func (t *table[T]) len() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return int(t.next)
}
