//go:build linux

package vdso

import (
	"encoding/binary"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// A translation records a system call argument that points to a translated deadline, so that it can be restored.
type translation struct {
	argument int
	original uint64
}

// Results with which the kernel asks for a system call to be restarted. User code never sees them.
const (
	restartUnlessHandled = -514 // ERESTARTNOHAND: run the call again, or fail with EINTR if a signal handler runs
	restartFromBlock     = -516 // ERESTART_RESTARTBLOCK: the same, but keep the deadline that the kernel has stored
)

// restartable lists the calls that fail with EINTR after a ptrace stop, although they have had no effect (signal(7)).
var restartable = []uint64{
	unix.SYS_EPOLL_WAIT, unix.SYS_EPOLL_PWAIT, unix.SYS_EPOLL_PWAIT2, unix.SYS_SEMOP, unix.SYS_SEMTIMEDOP,
	unix.SYS_RT_SIGTIMEDWAIT, unix.SYS_ACCEPT, unix.SYS_ACCEPT4, unix.SYS_READ, unix.SYS_READV, unix.SYS_RECVFROM,
	unix.SYS_RECVMSG, unix.SYS_WRITE, unix.SYS_WRITEV, unix.SYS_SENDTO, unix.SYS_SENDMSG,
}

// adjustSyscall translates an absolute deadline when a system call starts, and undoes that when it ends. It also hides
// the tracer's interruptions: the call starts again, and its deadline is then translated with the current skew.
// startsTracer reports whether the call is about to start a task that must not be traced, because it is a tracer.
func (th *thread) adjustSyscall(s skew) (startsTracer bool) {
	const codeSegment64 = 0x33
	var r unix.PtraceRegs
	if unix.PtraceGetRegs(th.id, &r) != nil || r.Cs != codeSegment64 {
		return false
	}
	before, result := r, int64(r.Rax)
	arguments := [6]*uint64{&r.Rdi, &r.Rsi, &r.Rdx, &r.R10, &r.R8, &r.R9}
	d, absolute := deadlineOf(r.Orig_rax, [6]uint64{r.Rdi, r.Rsi, r.Rdx, r.R10, r.R8, r.R9})
	entering := th.atSyscall && result == -int64(unix.ENOSYS) // the kernel's mark of an entry
	switch {
	case th.atSyscall && th.translated != nil:
		*arguments[th.translated.argument], th.translated = th.translated.original, nil
	case entering && absolute && s != skew{}:
		// The program's own copy must stay as it is, so the translation goes below the stack's 128-byte red zone.
		if scratch := r.Rsp - 256; d.translate(th.id, *arguments[d.argument], scratch, s, th.process.offsets) {
			th.translated = &translation{d.argument, *arguments[d.argument]}
			*arguments[d.argument] = scratch
		}
	}
	if absolute && result == restartFromBlock ||
		th.interrupted && result == -int64(unix.EINTR) && slices.Contains(restartable, r.Orig_rax) {
		result = restartUnlessHandled
		r.Rax = uint64(result)
	}
	if r != before {
		_ = unix.PtraceSetRegs(th.id, &r)
	}
	return entering && r.Orig_rax == unix.SYS_CLONE && r.Rdi&unix.CLONE_UNTRACED != 0
}

// A deadline describes the argument of a system call that points to an absolute time.
type deadline struct {
	argument int
	clock    int32
	timer    bool // it points to a struct itimerspec, and the timer's clock applies
}

// deadlineOf reports whether a system call has an absolute deadline, and where.
func deadlineOf(call uint64, a [6]uint64) (d deadline, absolute bool) {
	const (
		lockPI, waitBitset, waitRequeuePI, lockPI2 = 6, 9, 11, 13
		futexCommand, futexRealtime                = 0x7f, 0x100
	)
	switch call {
	case unix.SYS_CLOCK_NANOSLEEP:
		d, absolute = deadline{argument: 2, clock: int32(a[0])}, a[1]&unix.TIMER_ABSTIME != 0
	case unix.SYS_FUTEX:
		command := a[1] & futexCommand
		d = deadline{argument: 3, clock: unix.CLOCK_MONOTONIC}
		if a[1]&futexRealtime != 0 || command == lockPI {
			d.clock = unix.CLOCK_REALTIME
		}
		absolute = command == lockPI || command == waitBitset || command == waitRequeuePI || command == lockPI2
	case unix.SYS_FUTEX_WAITV:
		d, absolute = deadline{argument: 3, clock: int32(a[4])}, true
	case unix.SYS_FUTEX_WAIT:
		d, absolute = deadline{argument: 4, clock: int32(a[5])}, true
	case unix.SYS_MQ_TIMEDSEND, unix.SYS_MQ_TIMEDRECEIVE:
		d, absolute = deadline{argument: 4, clock: unix.CLOCK_REALTIME}, true
	case unix.SYS_TIMERFD_SETTIME, unix.SYS_TIMER_SETTIME:
		d, absolute = deadline{argument: 2, timer: true}, a[1]&unix.TIMER_ABSTIME != 0
	}
	return d, absolute && a[d.argument] != 0
}

// translate copies the deadline at one address of a thread to another, converted to real time. It reports false if the
// call should stay as it is.
func (d deadline) translate(thread int, from, to uint64, s skew, o offsets) bool {
	const timespecSize, second = 16, int64(time.Second)
	data := make([]byte, timespecSize)
	if d.timer { // the interval comes first
		data = make([]byte, 2*timespecSize)
	}
	if _, err := unix.PtracePeekData(thread, uintptr(from), data); err != nil {
		return false
	}
	value := data[len(data)-timespecSize:]
	seconds, nanoseconds := int64(binary.LittleEndian.Uint64(value)), int64(binary.LittleEndian.Uint64(value[8:]))
	const never = 1 << 32 // seconds; later deadlines would overflow
	if seconds < 0 || seconds > never || nanoseconds < 0 || nanoseconds >= second || seconds == 0 && nanoseconds == 0 {
		return false // invalid, infinite, or a request to disarm a timer
	}
	if d.timer {
		// The call does not name the clock, but a wall time is far larger than any uptime.
		if d.clock = unix.CLOCK_MONOTONIC; seconds > 1e9 {
			d.clock = unix.CLOCK_REALTIME
		}
	}
	clock, skewed := clockFor(d.clock)
	if !skewed || s[clock] == (line{}) {
		return false
	}
	s = s.shifted(o, 1)
	reading, t := seconds*second+nanoseconds, now(clockIDs[clock])+o[clock]
	real := s[clock].deadline(reading, t)
	if d.timer { // an armed timer cannot be translated again when the rate changes, so it keeps the real rate
		real = reading - (s[clock].at(t) - t)
	}
	real = max(real, 1)
	binary.LittleEndian.PutUint64(value, uint64(real/second))
	binary.LittleEndian.PutUint64(value[8:], uint64(real%second))
	_, err := unix.PtracePokeData(thread, uintptr(to), data)
	return err == nil
}
