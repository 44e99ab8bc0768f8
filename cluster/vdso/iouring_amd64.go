//go:build linux

package vdso

import (
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"coup/cluster"
)

const ringName = "anon_inode:[io_uring]"

// timelessOperations lists the io_uring operations of a ring that serves only file I/O, as in databases, or only
// batches calls of epoll_ctl, as in libuv.
var timelessOperations = []byte{
	0, 1, 2, 3, 4, 5, // NOP, READV, WRITEV, FSYNC, READ_FIXED, WRITE_FIXED
	8, 17, 18, 19, 21, // SYNC_FILE_RANGE, FALLOCATE, OPENAT, CLOSE, STATX
	22, 23, 24, 29, // READ, WRITE, FADVISE, EPOLL_CTL
}

// refuseRings returns an error if a process may wait for absolute deadlines through io_uring. Those reach the kernel in
// shared memory, so the tracer cannot translate them, and the process would wake at times that fit no clock.
func refuseRings(pid int) error {
	timeless, found := true, false
	descriptors, _ := os.ReadDir(procDir(pid) + "/fd") // empty if the process has exited
	for _, d := range descriptors {
		if target, _ := os.Readlink(procDir(pid) + "/fd/" + d.Name()); target == ringName {
			timeless, found = timeless && isTimeless(pid, d.Name()), true
		}
	}
	if !found { // a ring can outlive its descriptor
		maps, _ := os.ReadFile(procDir(pid) + "/maps")
		timeless = !strings.Contains(string(maps), ringName)
	}
	if timeless || exiting(pid) {
		return nil
	}
	name, _ := os.ReadFile(procDir(pid) + "/comm")
	return cluster.ClockRefusal(fmt.Sprintf("%q waits with io_uring, whose deadlines would not follow the skewed clock",
		strings.TrimSpace(string(name))))
}

// isTimeless reports whether a ring's latest submissions, which stay in its queue until they are overwritten, are all
// timelessOperations. It reports false if the queue cannot be read.
func isTimeless(pid int, descriptor string) bool {
	const entrySize, entriesOffset = 64, 0x10000000 // IORING_OFF_SQES
	info, _ := os.ReadFile(procDir(pid) + "/fdinfo/" + descriptor)
	_, rest, _ := strings.Cut(string(info), "SqMask:\t")
	var mask int
	if _, err := fmt.Sscan(rest, &mask); err != nil {
		return false
	}
	process, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return false
	}
	defer unix.Close(process)
	number, _ := strconv.Atoi(descriptor)
	ring, err := unix.PidfdGetfd(process, number, 0)
	if err != nil {
		return false
	}
	defer unix.Close(ring)
	entries, err := unix.Mmap(ring, entriesOffset, (mask+1)*entrySize, unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return false
	}
	defer func() { _ = unix.Munmap(entries) }()
	for entry := range slices.Chunk(entries, entrySize) {
		if !slices.Contains(timelessOperations, entry[0]) {
			return false
		}
	}
	return true
}
