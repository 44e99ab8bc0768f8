// Package oncut tells a run the moment at which a fault has cut its links. The proof of a partition takes so long that
// a leader may have stepped down by its end.
package oncut

import "context"

type key struct{}

// Attach returns a context with which Notify calls do. That happens on the goroutine of the fault.
func Attach(ctx context.Context, do func(targets []string)) context.Context {
	return context.WithValue(ctx, key{}, do)
}

// Notify reports that a fault with these targets has just cut links.
func Notify(ctx context.Context, targets []string) {
	if do, attached := ctx.Value(key{}).(func([]string)); attached {
		do(targets)
	}
}
