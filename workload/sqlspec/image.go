package sqlspec

import (
	"context"
	"time"
)

// A Past is the time from the start of a cluster's workload to the crash that an image of it simulates.
type Past struct{ From, To time.Time }

type pastKey struct{}

// OnImage returns the context for an operation on a crash image. An audit then requires the schema changes that were
// acknowledged in the image's past.
func OnImage(ctx context.Context, p Past) context.Context {
	return context.WithValue(ctx, pastKey{}, p)
}

// PastOf returns the argument of [OnImage], if ctx comes from there.
func PastOf(ctx context.Context) (p Past, onImage bool) {
	p, onImage = ctx.Value(pastKey{}).(Past)
	return p, onImage
}
