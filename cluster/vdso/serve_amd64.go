//go:build linux

package vdso

import (
	"encoding/json"
	"io"
	"os"
	"runtime"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// serve is the tracer's main loop. It handles ptrace stops and requests until its input is closed.
func serve(in io.Reader, out io.Writer) {
	runtime.LockOSThread() // ptrace ties tracees to one thread
	makeInterrupting(unix.SIGURG)
	raisePriority()
	requests, pending := make(chan request, 1), new(atomic.Bool)
	go forward(in, requests, pending, unix.Gettid())

	t := &tracer{threads: map[int]*thread{}}
	for responses := json.NewEncoder(out); ; {
		for !pending.Load() && t.handleStop() {
		}
		r, open := <-requests
		pending.Store(false)
		if !open {
			t.release()
			return
		}
		var reply response
		if err := t.handle(r); err != nil {
			reply.Error = err.Error()
		}
		reply.Skewed = t.skew != skew{}
		_ = responses.Encode(reply) // if coup is gone, the input ends too
	}
}

// forward passes requests to the tracer's thread, and interrupts its wait4 call. It repeats the signal, because one can
// arrive just before the call blocks.
func forward(in io.Reader, requests chan<- request, pending *atomic.Bool, tid int) {
	for decoder, open := json.NewDecoder(in), true; open; {
		var r request
		open = decoder.Decode(&r) == nil
		pending.Store(true)
		if open {
			requests <- r
		} else {
			close(requests)
		}
		for pending.Load() {
			_ = unix.Tgkill(os.Getpid(), tid, unix.SIGURG)
			time.Sleep(time.Millisecond)
		}
	}
}

// raisePriority shortens the time for which tracees wait on a busy machine. Real-time scheduling needs privileges; a
// short time slice does not, and has a similar effect since Linux 6.12.
func raisePriority() {
	if unix.SchedSetAttr(0, &unix.SchedAttr{Policy: unix.SCHED_FIFO, Priority: 1}, 0) != nil {
		_ = unix.SchedSetAttr(0, &unix.SchedAttr{Runtime: uint64(100 * time.Microsecond)}, 0)
	}
}

// makeInterrupting clears SA_RESTART in the Go runtime's handler for a signal, so that it interrupts system calls.
func makeInterrupting(signal unix.Signal) {
	const restart, maskSize = 0x10000000, 8
	var action struct{ handler, flags, restorer, mask uint64 }
	_, _, _ = unix.RawSyscall6(unix.SYS_RT_SIGACTION, uintptr(signal), 0, uintptr(unsafe.Pointer(&action)), maskSize, 0, 0)
	action.flags &^= restart
	_, _, _ = unix.RawSyscall6(unix.SYS_RT_SIGACTION, uintptr(signal), uintptr(unsafe.Pointer(&action)), 0, maskSize, 0, 0)
}
