#include "textflag.h"

// Replacements for the vDSO's functions. They are copied into other processes and never run in this one. They use the C
// calling convention: arguments in DI and SI, result in AX. The three constants are placeholders for addresses in the
// target process: the kernel's clock_gettime, the skew struct, and gettime below.

#define REAL $0x1111111111111111
#define SKEW $0x2222222222222222
#define GETTIME $0x3333333333333333
// END marks the end of each function.
#define END LONG $0xCCCCCCCC; LONG $0xCCCCCCCC

#define CLOCK_IS(id) CMPL DI, $id; JEQ found
#define NEXT_LINE ADDQ $48, R8

// gettime(clock, timespec)
TEXT ·gettime(SB), NOSPLIT|NOFRAME, $0-0
	MOVQ SKEW, R8
	CLOCK_IS(0)  // REALTIME
	CLOCK_IS(5)  // REALTIME_COARSE
	CLOCK_IS(8)  // REALTIME_ALARM
	CLOCK_IS(11) // TAI
	NEXT_LINE
	CLOCK_IS(1)  // MONOTONIC
	CLOCK_IS(6)  // MONOTONIC_COARSE
	NEXT_LINE
	CLOCK_IS(4)  // MONOTONIC_RAW
	NEXT_LINE
	CLOCK_IS(7)  // BOOTTIME
	CLOCK_IS(9)  // BOOTTIME_ALARM

	MOVQ REAL, AX // a CPU-time clock
	JMP  AX

found:
	// A coarse reading can precede Since, where a new rate would move it backward. Read the precise clock instead.
	CMPL DI, $6
	JNE  read
	MOVL $1, DI

read:
	PUSHQ DI
	PUSHQ SI
	PUSHQ R8
	PUSHQ 0(R8) // Since
	SUBQ  $8, SP
	MOVQ  REAL, AX
	CALL  AX
	ADDQ  $8, SP
	POPQ  R11
	POPQ  R8
	POPQ  SI
	POPQ  DI
	TESTL AX, AX
	JNE   done
	CMPQ  16(R8), $0 // Rate
	JEQ   check

	IMUL3Q $1000000000, (SI), AX
	ADDQ   8(SI), AX
	MOVQ   AX, R9     // real time
	SUBQ   0(R8), AX  // Since
	IMULQ  16(R8)     // Rate
	SHRQ   $32, DX, AX
	ADDQ   8(R8), AX  // Then
	MOVQ   AX, R10
	MOVQ   24(R8), CX // Period
	TESTQ  CX, CX
	JEQ    steady
	MOVQ   R9, AX
	XORL   DX, DX
	DIVQ   CX
	TESTQ  $1, AX
	JEQ    steady
	ADDQ   32(R8), R10 // Strobe

steady:
	CMPQ 40(R8), $0 // Floor
	JEQ  split
	CMPQ R10, R9
	JGE  split
	MOVQ R9, R10

split:
	MOVQ R10, AX
	XORL DX, DX
	MOVL $1000000000, CX
	DIVQ CX
	MOVQ AX, (SI)
	MOVQ DX, 8(SI)

check:
	// The skew may have changed meanwhile, for example while a signal handler interrupted this function.
	CMPQ R11, 0(R8)
	JNE  read
	XORL AX, AX

done:
	RET
	END

// gettimeofday(timeval, timezone)
TEXT ·gettimeofday(SB), NOSPLIT|NOFRAME, $0-0
	TESTQ SI, SI
	JEQ   noZone
	MOVQ  $0, (SI)

noZone:
	TESTQ DI, DI
	JEQ   nothing
	SUBQ  $24, SP
	MOVQ  DI, 16(SP)
	XORL  DI, DI
	MOVQ  SP, SI
	MOVQ  GETTIME, AX
	CALL  AX
	MOVQ  16(SP), R9
	MOVQ  0(SP), AX
	MOVQ  AX, (R9)
	MOVQ  8(SP), AX
	XORL  DX, DX
	MOVL  $1000, CX
	DIVQ  CX
	MOVQ  AX, 8(R9)
	ADDQ  $24, SP

nothing:
	XORL AX, AX
	RET
	END

// time(time_t)
TEXT ·time(SB), NOSPLIT|NOFRAME, $0-0
	SUBQ  $24, SP
	MOVQ  DI, 16(SP)
	XORL  DI, DI
	MOVQ  SP, SI
	MOVQ  GETTIME, AX
	CALL  AX
	MOVQ  16(SP), R9
	MOVQ  0(SP), AX
	ADDQ  $24, SP
	TESTQ R9, R9
	JEQ   stored
	MOVQ  AX, (R9)

stored:
	RET
	END

DATA ·code+0(SB)/8, $·gettime(SB)
DATA ·code+8(SB)/8, $·gettimeofday(SB)
DATA ·code+16(SB)/8, $·time(SB)
GLOBL ·code(SB), RODATA, $24
