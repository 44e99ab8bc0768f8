package process

import (
	"context"
	"time"
)

// Sleep waits for d. If ctx is canceled first, it returns the context's error.
func Sleep(ctx context.Context, d time.Duration) error {
	// Under testing/synctest, the race detector can crash if two goroutines read expired timers at once.
	if d <= 0 {
		return ctx.Err()
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}
