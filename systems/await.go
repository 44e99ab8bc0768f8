package systems

import (
	"context"
	"fmt"
	"time"

	"coup/history"
)

const (
	// repeatInterval is both the interval and the timeout of the extra requests that Await sends.
	repeatInterval = 150 * time.Millisecond
	// MostTold is the number of extra requests that must succeed before Await considers the pending request late.
	MostTold = 4
)

// Await sends a long-poll request, which the node answers once there is a change, and detects missed notifications.
//
// While the request is pending, Await periodically sends the same request again. If a change has occurred, such a fresh
// request returns immediately. If MostTold fresh requests succeed while the original one is still pending, Await
// returns a [LateError]. An overloaded machine or a stalled or partitioned node cannot cause that error, because the
// fresh requests then get no response either.
func Await[T any](ctx context.Context, node string, request func(context.Context) (T, error)) (T, error) {
	type answer struct {
		value T
		err   error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	waited, others := make(chan answer, 1), make(chan struct{})
	go func() {
		value, err := request(ctx)
		waited <- answer{value, err}
	}()
	again := time.NewTicker(repeatInterval)
	defer again.Stop()
	for count := 0; count < MostTold; {
		select {
		case a := <-waited:
			return a.value, a.err
		case <-others:
			count++
		case <-again.C:
			go func() {
				brief, end := context.WithTimeout(ctx, repeatInterval)
				defer end()
				if _, err := request(brief); err != nil {
					return
				}
				select {
				case others <- struct{}{}:
				case <-ctx.Done():
				}
			}()
		}
	}
	late := answer{err: LateError(node)}
	select {
	case late = <-waited:
	default:
	}
	return late.value, late.err
}

// LateError returns the error for a node that reported a change to MostTold fresh requests, but not to a request that
// was already waiting for it.
func LateError(node string) error {
	return fmt.Errorf("%s: %s notified %d new requests, but not the waiting one", history.ErrorLate, node, MostTold)
}
