// Package dockerlock keeps the tests that clean up after dead runs apart. Those of different packages run at the same
// time and share the Docker daemon, so one would otherwise remove the leftovers that another is examining.
package dockerlock

import (
	"os"
	"testing"
	"time"

	"coup/internal/process"
)

const (
	maxWait    = 5 * time.Minute
	retryEvery = 100 * time.Millisecond
)

// Hold waits until no other test holds the lock, and keeps it until t has ended.
func Hold(t testing.TB) {
	t.Helper()
	file, err := os.Open(os.TempDir()) // locking the directory itself leaves no file behind
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { file.Close() })
	for deadline := time.Now().Add(maxWait); process.Lock(file) != nil; time.Sleep(retryEvery) {
		if time.Now().After(deadline) {
			t.Fatalf("another test has locked %s for %v", file.Name(), maxWait)
		}
	}
}
