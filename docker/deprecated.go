package docker

import "context"

// Answers is the former name of [Ping].
//
// Deprecated: Use [Ping].
func Answers(ctx context.Context) error { return Ping(ctx) }
