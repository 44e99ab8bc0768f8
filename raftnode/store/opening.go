package store

import (
	"sync"

	"github.com/cockroachdb/pebble/v2"
)

// opening supervises a database while it is being opened. During that time Pebble flushes its write-ahead log to
// tables, and retries forever if that fails, for example on a full disk. opening makes the first such failure abort the
// open instead.
type opening struct {
	mu     sync.Mutex
	over   bool
	failed error
	told   chan struct{} // closed when failed is set
}

// wait runs open and returns its result, or the error passed to fail if that comes first. In the second case open never
// returns, and the files stay locked until the process exits.
func (o *opening) wait(open func() (*pebble.DB, error)) (*pebble.DB, error) {
	o.told = make(chan struct{})
	type outcome struct {
		db  *pebble.DB
		err error
	}
	opened := make(chan outcome, 1)
	go func() {
		db, err := open()
		opened <- outcome{db, err}
	}()
	var done outcome
	select {
	case done = <-opened:
	case <-o.told:
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.over = true
	if o.failed != nil {
		return nil, o.failed
	}
	return done.db, done.err
}

// fail reports an error from one of Pebble's background goroutines. While the database is being opened, it blocks
// forever to prevent retries.
func (o *opening) fail(err error) {
	o.mu.Lock()
	if o.over || o.told == nil {
		o.mu.Unlock()
		return
	}
	if o.failed == nil {
		o.failed = err
		close(o.told)
	}
	o.mu.Unlock()
	select {}
}
