// Package simproc groups goroutines into simulated processes, which can be paused and can crash individually.
//
// It works only in a program that package exactreplay has built, because it needs the patched Go runtime. In any other
// program [New] returns nil, and the methods of a nil Process do nothing.
package simproc

import "unsafe"

// patch is the interface of the patched runtime, which defines a variable with the same name and layout. Without the
// patch it stays zero.
//
//go:linkname patch
var patch struct {
	create   func(onPanic func(value any)) unsafe.Pointer
	enter    func(process unsafe.Pointer) (previous unsafe.Pointer)
	pause    func(process unsafe.Pointer, paused bool)
	setEpoch func()
}

// Available reports whether this program has the patched runtime.
func Available() bool { return patch.create != nil }

// SetEpoch makes the iteration order of maps depend on the virtual time since this call instead of on the date.
func SetEpoch() {
	if Available() {
		patch.setEpoch()
	}
}

// A Process is a set of goroutines. A goroutine belongs to the process of the goroutine that started it, or that
// called time.AfterFunc.
type Process struct{ handle unsafe.Pointer }

// New returns a process without goroutines. When one of its goroutines panics and nothing recovers, onPanic is called
// in that goroutine. The goroutine then blocks forever, because Go 1.27 cannot call runtime.Goexit at that point.
func New(onPanic func(value any)) *Process {
	if !Available() {
		return nil
	}
	return &Process{patch.create(func(value any) {
		onPanic(value)
		select {}
	})}
}

// Enter moves the calling goroutine into p.
func (p *Process) Enter() {
	if p != nil {
		patch.enter(p.handle)
	}
}

// Outside calls f with the calling goroutine outside of every process.
func Outside(f func()) {
	if Available() {
		defer patch.enter(patch.enter(nil))
	}
	f()
}

// SetPaused pauses or resumes p. While it is paused, none of its goroutines starts or returns from a sleep, a channel
// operation or another wait. A goroutine that is running continues until it blocks.
func (p *Process) SetPaused(paused bool) {
	if p != nil {
		patch.pause(p.handle, paused)
	}
}
