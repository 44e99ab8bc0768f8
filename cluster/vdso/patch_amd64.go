//go:build linux

package vdso

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"unsafe"

	"golang.org/x/arch/x86/x86asm"
	"golang.org/x/sys/unix"
)

// code holds the addresses of the functions in patch_amd64.s, in the order of names.
var code [3]unsafe.Pointer

var names = [3]string{"__vdso_clock_gettime", "__vdso_gettimeofday", "__vdso_time"}

// The placeholders and the end marker in patch_amd64.s.
const (
	addressOfReal    = 0x1111111111111111
	addressOfSkew    = 0x2222222222222222
	addressOfGettime = 0x3333333333333333
	endMarker        = 0xCCCCCCCCCCCCCCCC
)

// A jump with a 32-bit displacement overwrites the start of each of the kernel's functions.
const jumpOpcode, jumpSize = 0xe9, 5

const skewSize = int(unsafe.Sizeof(skew{}))

// errNoVDSO is returned for a process that has no 64-bit vDSO. Its clock cannot be skewed.
var errNoVDSO = errors.New("the process has no 64-bit vDSO")

// layout describes the running kernel's vDSO, which is the same in all processes. All numbers are offsets into it.
type layout struct {
	size    int
	free    int    // start of the unused space at the end, where the patch goes
	entries [3]int // of the functions in names
	// trampoline calls the kernel's clock_gettime: the overwritten instructions, and a jump to the rest.
	trampoline []byte
}

var kernelLayout = sync.OnceValues(func() (layout, error) {
	from, to, err := findVDSO("/proc/self")
	if err != nil {
		return layout{}, err
	}
	image := make([]byte, to-from)
	if err := readMemory("/proc/self", image, from); err != nil {
		return layout{}, fmt.Errorf("read the vDSO: %w", err)
	}
	return analyze(image)
})

func supported() error {
	_, err := kernelLayout()
	return err
}

func analyze(image []byte) (layout, error) {
	l := layout{size: len(image), free: (len(bytes.TrimRight(image, "\x00")) + 63) &^ 63}
	file, err := elf.NewFile(bytes.NewReader(image))
	if err != nil {
		return l, fmt.Errorf("read the vDSO: %w", err)
	}
	symbols, err := file.DynamicSymbols()
	if err != nil {
		return l, fmt.Errorf("read the vDSO: %w", err)
	}
	for i, name := range names {
		for _, s := range symbols {
			if s.Name == name {
				l.entries[i] = int(s.Value)
			}
		}
		if l.entries[i] == 0 {
			return l, fmt.Errorf("the vDSO has no function %s", name)
		}
	}
	moved, err := movable(image[l.entries[0]:])
	if err != nil {
		return l, err
	}
	l.trampoline = trampoline(moved, l.entries[0], l.free+skewSize)
	if payload, _ := l.payload(0, skew{}); l.free+len(payload) > l.size {
		return l, fmt.Errorf("the vDSO needs %d more bytes of free space", l.free+len(payload)-l.size)
	}
	return l, nil
}

// endbr64 marks a branch target for Intel CET. The decoder does not know it.
var endbr64 = []byte{0xf3, 0x0f, 0x1e, 0xfa}

// movable returns the whole instructions that a jump at the start of code would overwrite. Only the last may depend on
// its address, and only if it is a jump.
func movable(code []byte) ([]byte, error) {
	n := 0
	if bytes.HasPrefix(code, endbr64) {
		n = len(endbr64)
	}
	if code[n] == jumpOpcode {
		return code[:n+jumpSize], nil
	}
	for n < jumpSize {
		i, err := x86asm.Decode(code[n:], 64)
		if err != nil || i.PCRel != 0 || i.Op == x86asm.JMP || i.Op == x86asm.RET {
			return nil, fmt.Errorf("this kernel's clock_gettime starts with instructions that coup cannot move: % x",
				code[:min(16, len(code))])
		}
		n += i.Len
	}
	return code[:n], nil
}

// trampoline returns code, to be placed at the offset to, that behaves like the function whose first instructions were
// moved from the offset from.
func trampoline(moved []byte, from, to int) []byte {
	next := from + len(moved)
	moved = bytes.TrimPrefix(moved, endbr64)
	if moved[0] == jumpOpcode {
		return appendJump(nil, to, next+int(int32(binary.LittleEndian.Uint32(moved[1:]))))
	}
	return appendJump(bytes.Clone(moved), to+len(moved), next)
}

func appendJump(code []byte, from, target int) []byte {
	return binary.LittleEndian.AppendUint32(append(code, jumpOpcode), uint32(int32(target-from-jumpSize)))
}

// replacements returns the machine code of the functions in patch_amd64.s.
var replacements = sync.OnceValue(func() (all [3][]byte) {
	for i, start := range code {
		length := 0
		for *(*uint64)(unsafe.Add(start, length)) != endMarker {
			length++
		}
		all[i] = unsafe.Slice((*byte)(start), length)
	}
	return all
})

// payload returns the contents of the free space for a vDSO that is mapped at base: the skew, the trampoline and the
// replacements. It also returns the jump to write at each entry.
func (l layout) payload(base int64, s skew) (payload []byte, jumps [3][]byte) {
	payload, _ = binary.Append(nil, binary.LittleEndian, s)
	payload = append(payload, l.trampoline...)
	offsets := map[uint64]int{addressOfSkew: 0, addressOfReal: skewSize, addressOfGettime: len(payload)}
	for i, f := range replacements() {
		for placeholder, offset := range offsets {
			f = bytes.ReplaceAll(f, binary.LittleEndian.AppendUint64(nil, placeholder),
				binary.LittleEndian.AppendUint64(nil, uint64(base)+uint64(l.free+offset)))
		}
		jumps[i] = appendJump(nil, l.entries[i], l.free+len(payload))
		payload = append(payload, f...)
	}
	return payload, jumps
}

// locate returns the layout and address of the vDSO in the process with the given directory in /proc.
func locate(dir string) (l layout, base int64, err error) {
	if l, err = kernelLayout(); err != nil {
		return l, 0, err
	}
	if base, _, err = findVDSO(dir); err != nil {
		return l, 0, err
	}
	header := make([]byte, elf.EI_CLASS+1)
	if err = readMemory(dir, header, base); err == nil && elf.Class(header[elf.EI_CLASS]) != elf.ELFCLASS64 {
		err = errNoVDSO
	}
	return l, base, err
}

// patch installs a skew through a thread that is in a ptrace stop. It writes with ptrace, because newer kernels refuse
// writes to read-only pages through /proc/PID/mem.
func patch(thread int, s skew) error {
	l, base, err := locate(procDir(thread))
	if err != nil {
		return err
	}
	payload, jumps := l.payload(base, s)
	_, err = unix.PtracePokeText(thread, uintptr(base)+uintptr(l.free), payload)
	for i := 0; i < len(jumps) && err == nil; i++ {
		_, err = unix.PtracePokeText(thread, uintptr(base)+uintptr(l.entries[i]), jumps[i])
	}
	return err
}

// readSkew returns the skew in the memory of a process. The free space of an unpatched vDSO is zero, which is no skew.
func readSkew(dir string) (s skew, err error) {
	l, base, err := locate(dir)
	if err != nil {
		return s, err
	}
	data := make([]byte, skewSize)
	if err = readMemory(dir, data, base+int64(l.free)); err == nil {
		_, err = binary.Decode(data, binary.LittleEndian, &s)
	}
	return s, err
}

func findVDSO(dir string) (from, to int64, err error) {
	maps, err := os.ReadFile(dir + "/maps")
	if err != nil {
		return 0, 0, err
	}
	for line := range strings.Lines(string(maps)) {
		if strings.HasSuffix(strings.TrimSpace(line), "[vdso]") {
			_, err = fmt.Sscanf(line, "%x-%x", &from, &to)
			return from, to, err
		}
	}
	return 0, 0, errNoVDSO
}

func readMemory(dir string, into []byte, address int64) error {
	memory, err := os.Open(dir + "/mem")
	if err != nil {
		return err
	}
	defer memory.Close()
	_, err = memory.ReadAt(into, address)
	return err
}
