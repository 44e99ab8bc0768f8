// Package vdso skews the clocks of running Linux programs without their cooperation.
//
// Programs read the time through the vDSO, a small library that the kernel maps into every process, whatever its
// language and however it is linked. A tracer process attaches to the programs with ptrace and redirects the vDSO's
// functions to replacements that add the skew. Reading the clock needs no system call, as before. The tracer stays
// attached while any clock differs from the kernel's, for two reasons:
//
//   - It patches each new program at exec, before its first instruction.
//   - Kernel timers run on the real clock, so it translates the absolute deadlines in system calls such as
//     clock_nanosleep and futex.
//
// Unlike SIGSTOP, a ptrace stop is invisible to the parent of a process.
//
// The tracer is the current program, started again with an environment variable that this package's init function
// recognizes. docs/design/clocks.md describes the guarantees and limits.
//
// Two alternatives to the vDSO are worse. LD_PRELOAD has no effect on static binaries. Turning each clock reading into
// an intercepted system call would make it 30 to 1,000 times slower.
//
// # Tests
//
// make test skews the clocks of real processes on the current kernel. On Linux amd64, it fails if that does not work.
// make long-tests also runs the script .ci/kernels, which boots the kernels of Debian 11, 12 and 13 and the newest
// backported kernel in qemu, and runs the same tests on each.
package vdso
