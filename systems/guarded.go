package systems

import (
	"context"
	"errors"
	"fmt"

	"coup/cluster"
)

// guarded calls a user's function that sends a request to a node. It returns when ctx ends even if the function
// ignores ctx, and it turns a panic into an error, so that neither can keep a run from restoring the cluster.
func guarded[T any](ctx context.Context, node cluster.Node, call func() (T, error)) (T, error) {
	type result struct {
		value T
		err   error
	}
	var none T
	if node.ClientURL == "" {
		return none, Failed(errors.New("the node is down"))
	}
	done := make(chan result, 1)
	go func() {
		defer func() {
			if p := recover(); p != nil {
				done <- result{err: fmt.Errorf("panic: %v", p)}
			}
		}()
		value, err := call()
		done <- result{value, err}
	}()
	select {
	case r := <-done:
		return r.value, r.err
	case <-ctx.Done():
		return none, fmt.Errorf("no response: %w", ctx.Err())
	}
}
