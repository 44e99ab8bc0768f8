//go:build linux

package vdso

import (
	"encoding/binary"
	"unsafe"

	"golang.org/x/sys/unix"
)

// inVDSO reports whether a stopped thread is executing the vDSO.
func (th *thread) inVDSO() bool {
	var r unix.PtraceRegs
	from, to, err := findVDSO(procDir(th.id))
	return err == nil && unix.PtraceGetRegs(th.id, &r) == nil && from <= int64(r.Rip) && int64(r.Rip) < to
}

// Offsets into struct ucontext, which the kernel pushes onto the stack before it calls a signal handler.
const savedIP, savedCS, savedMask, contextSize = 168, 184, 296, 304

const (
	userCS       = 0x33     // the code segment of 64-bit programs
	handlerStack = 32 << 10 // how much of a stack is searched for a signal handler's context
)

// returnsToVDSO reports whether a stopped thread is in a signal handler that interrupted the vDSO. Before the first
// patch, that matters: the kernel's function would return the real time, which is ahead of a slow clock's next reading.
func (th *thread) returnsToVDSO() bool {
	var r unix.PtraceRegs
	var blocked uint64
	_, _, errno := unix.Syscall6(unix.SYS_PTRACE, unix.PTRACE_GETSIGMASK, uintptr(th.id), unsafe.Sizeof(blocked),
		uintptr(unsafe.Pointer(&blocked)), 0, 0)
	if errno != 0 || blocked == 0 || unix.PtraceGetRegs(th.id, &r) != nil {
		return false
	}
	from, to, err := findVDSO(procDir(th.id))
	if err != nil {
		return false
	}
	stack := make([]byte, handlerStack)
	_ = readMemory(procDir(th.id), stack, int64(r.Rsp&^7)) // beyond the end of the stack, the buffer stays zero
	for ; len(stack) >= contextSize; stack = stack[8:] {
		ip := int64(binary.LittleEndian.Uint64(stack[savedIP:]))
		// A handler blocks its signal. If the masks are equal, the context is left over from one that has returned.
		if from <= ip && ip < to && binary.LittleEndian.Uint16(stack[savedCS:]) == userCS &&
			binary.LittleEndian.Uint64(stack[savedMask:]) != blocked {
			return true
		}
	}
	return false
}
