// Package dockerlock keeps the tests that clean up after dead runs apart. Those of different packages run at the same
// time and share the Docker daemon, so one would otherwise remove the leftovers that another is examining.
package dockerlock

import (
	"os"
	"testing"
	"time"

	"coup/internal/process"
)

const maxWait = 5 * time.Minute

// Hold waits until no other test holds the lock, and keeps it until t has ended.
func Hold(t testing.TB) {
	t.Helper()
	lock, err := process.LockWithin(os.TempDir(), maxWait) // locking the directory itself leaves no file behind
	if err != nil {
		t.Fatalf("lock %s: %v", os.TempDir(), err)
	}
	t.Cleanup(func() { lock.Close() })
}
