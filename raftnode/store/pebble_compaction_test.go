package store

import (
	"runtime"
	"sync"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
)

// compacting is a fake database whose number of pending compactions the test controls.
type compacting struct {
	mu      sync.Mutex
	waiting int
	begun   int
	asked   func() // called during a query for pending compactions, unless nil
}

func (*compacting) GetAllowedWithoutPermission() int { return 1 }

func (c *compacting) GetWaitingCompaction() (bool, pebble.WaitingCompaction) {
	c.mu.Lock()
	waits := c.waiting > 0
	c.mu.Unlock()
	if c.asked != nil {
		c.asked()
	}
	return waits, pebble.WaitingCompaction{}
}

func (c *compacting) Schedule(pebble.CompactionGrantHandle) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.waiting == 0 {
		return false
	}
	c.waiting--
	c.begun++
	return true
}

// Catches two concurrent compactions, and one that keeps waiting after the previous one has finished.
func TestOneCompactionAtATime(t *testing.T) {
	db, s := &compacting{}, newOneCompaction()
	s.Register(1, db)
	try := func() bool { may, _ := s.TrySchedule(); return may }
	require.True(t, try())
	require.False(t, try())
	db.waiting = 2
	s.Done()
	require.Equal(t, 1, db.begun, "the first that waits runs")
	require.False(t, try())
	s.Done()
	require.Equal(t, 2, db.begun)
	s.Done()
	require.Equal(t, 2, db.begun, "none waits")
	require.True(t, try())
	s.UpdateGetAllowedWithoutPermission()
	require.False(t, try())
	s.Unregister()
	db.waiting = 1
	s.Done()
	require.Equal(t, 2, db.begun, "the database is being closed")
	require.False(t, try())
}

// Catches a compaction that is refused just after the scheduler checked for pending ones, and is then never scheduled.
func TestACompactionIsRefusedWhileTheLastOneEnds(t *testing.T) {
	db, s := &compacting{}, newOneCompaction()
	s.Register(1, db)
	may, _ := s.TrySchedule()
	require.True(t, may)
	db.asked = func() {
		db.asked = nil
		may, _ := s.TrySchedule()
		require.False(t, may)
		db.waiting = 1
	}
	s.Done()
	require.Equal(t, 1, db.begun)
}

// Catches an idle store that wakes its process periodically.
func TestNothingLooksForCompactions(t *testing.T) {
	s := opener(t, "/data", vfs.NewMem())()
	defer s.Close()
	stacks := make([]byte, 1<<20)
	stacks = stacks[:runtime.Stack(stacks, true)]
	require.NotContains(t, string(stacks), "periodicGranter")
	require.NotContains(t, string(stacks), "startTicker")
}
