package process

import (
	"context"
	"io"
	"os"
	"time"

	"github.com/gofrs/flock"
)

// LockWithin locks an existing file or directory until the result is closed or the process exits. It waits for up to
// patience while another process has the lock. The result may be closed even after an error.
func LockWithin(path string, patience time.Duration) (io.Closer, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	lock := flock.New(path, flock.SetFlag(os.O_RDONLY))
	_, err := lock.TryLockContext(ctx, 5*time.Millisecond)
	return lock, err
}
