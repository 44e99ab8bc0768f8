package process

import (
	"os"
	"time"
)

// LockWithin is like Lock, but waits for up to patience while another process has the lock.
func LockWithin(f *os.File, patience time.Duration) error {
	deadline := time.Now().Add(patience)
	for {
		err := Lock(f)
		if !IsContended(err) || time.Now().After(deadline) {
			return err
		}
		time.Sleep(5 * time.Millisecond)
	}
}
