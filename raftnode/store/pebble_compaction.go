package store

import (
	"sync"

	"github.com/cockroachdb/pebble/v2"
)

// oneCompaction is a scheduler that lets Pebble run one compaction at a time. Pebble's default scheduler has the same
// limit, but polls ten times per second, which is more often than anything else wakes an idle node.
type oneCompaction struct {
	db pebble.DBForCompaction

	mu       sync.Mutex
	ended    *sync.Cond // signaled when a call to Done returns
	running  bool       // a compaction is running or being granted
	refused  bool       // a request was refused because one is running
	granting int        // number of calls to Done in progress
	over     bool
}

var _ pebble.CompactionScheduler = (*oneCompaction)(nil)

func newOneCompaction() *oneCompaction {
	s := &oneCompaction{}
	s.ended = sync.NewCond(&s.mu)
	return s
}

func (s *oneCompaction) Register(_ int, db pebble.DBForCompaction) { s.db = db }

func (s *oneCompaction) Unregister() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.over = true
	for s.granting > 0 {
		s.ended.Wait()
	}
}

func (s *oneCompaction) TrySchedule() (bool, pebble.CompactionGrantHandle) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.running || s.over {
		s.refused = true
		return false, nil
	}
	s.running = true
	return true, s
}

// UpdateGetAllowedWithoutPermission implements pebble.CompactionScheduler. It does nothing, because the limit never
// changes.
func (s *oneCompaction) UpdateGetAllowedWithoutPermission() {}

// Done implements pebble.CompactionGrantHandle. It starts a waiting compaction, because Pebble does not retry a refused
// request by itself.
func (s *oneCompaction) Done() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.granting++
	defer func() {
		s.granting--
		s.ended.Broadcast()
	}()
	// Loop, because another request can be refused while the mutex is released.
	for again := true; again && !s.over; again = s.refused {
		s.refused = false
		s.mu.Unlock() // the calls below take a lock that Pebble holds while calling TrySchedule
		waits, _ := s.db.GetWaitingCompaction()
		granted := waits && s.db.Schedule(s)
		s.mu.Lock()
		if granted {
			return
		}
	}
	s.running = false
}

func (s *oneCompaction) Started() {}

func (s *oneCompaction) MeasureCPU(pebble.CompactionGoroutineKind) {}

func (s *oneCompaction) CumulativeStats(pebble.CompactionGrantHandleStats) {}
