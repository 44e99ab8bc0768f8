// Package exactreplay builds and runs tests that call couptest.Simulate, so that each seed is exactly reproducible.
//
// The Go runtime makes random choices of its own: which case of a select runs, which of two timers fires first, and in
// which order a map iterates. This package builds the test with a patched runtime that takes those choices from a seed
// and never preempts a goroutine. The patch also lets virtual time advance while a goroutine waits for a mutex, and
// implements package simproc. It is applied to copies of a few files with "go build -overlay", so the installed
// toolchain stays unchanged.
//
// Each run takes place in a process of its own. The parent passes an [Order] in the environment, and the child writes
// an [Outcome] to a file.
package exactreplay
