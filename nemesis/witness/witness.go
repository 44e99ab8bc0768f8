// Package witness carries an impossible response to an admin request from the adapter that received it to the record of
// the fault that sent it. It travels in the context, because the code in between retries failed requests and discards
// their errors.
package witness

import (
	"context"
	"errors"
	"sync/atomic"
)

// ErrNoMembership marks a listing that has no voters, or names a stranger. A node that is joining or stale may give
// one, so only the caller can tell whether it is impossible.
var ErrNoMembership = errors.New("that is no possible membership")

// A Witness keeps the first impossible response. It is safe for concurrent use, and its zero value is ready for use.
type Witness struct{ first atomic.Pointer[string] }

type key struct{}

// Attach returns a context whose impossible responses go to w.
func (w *Witness) Attach(ctx context.Context) context.Context {
	return context.WithValue(ctx, key{}, w)
}

// Seen returns the description of the first impossible response, or "".
func (w *Witness) Seen() string {
	if first := w.first.Load(); first != nil {
		return *first
	}
	return ""
}

// Report describes an impossible response in a clause, and reports whether ctx has a witness to record it.
func Report(ctx context.Context, clause string) bool {
	w, attached := ctx.Value(key{}).(*Witness)
	if attached {
		w.first.CompareAndSwap(nil, &clause)
	}
	return attached
}
