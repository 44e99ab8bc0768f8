package synccalls

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

// A Counter counts the calls that have returned.
type Counter struct{ events []int }

// tracepoints returns the IDs of the two tracepoints. It reads them from a detached mount, because many machines have
// not mounted tracefs.
var tracepoints = sync.OnceValues(func() (ids []uint64, err error) {
	config, err := unix.Fsopen("tracefs", unix.FSOPEN_CLOEXEC)
	if err != nil {
		return nil, err
	}
	defer unix.Close(config)
	if err := unix.FsconfigCreate(config); err != nil {
		return nil, err
	}
	root, err := unix.Fsmount(config, unix.FSMOUNT_CLOEXEC, unix.MOUNT_ATTR_RDONLY)
	if err != nil {
		return nil, err
	}
	defer unix.Close(root)
	for _, call := range []string{"sync", "syncfs"} {
		text, err := os.ReadFile(fmt.Sprintf("/proc/self/fd/%d/events/syscalls/sys_exit_%s/id", root, call))
		if err != nil {
			return nil, err
		}
		id, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64)
		if err != nil {
			return nil, err
		}
		ids = append(ids, id)
	}
	return ids, nil
})

// all stands for every thread or every CPU.
const all = -1

// OfMachine counts the calls of all processes. It needs CAP_SYS_ADMIN.
func OfMachine() (*Counter, error) {
	cpus, _ := filepath.Glob("/sys/devices/system/cpu/cpu[0-9]*")
	if len(cpus) == 0 {
		return nil, errors.New("/sys lists no CPU")
	}
	c := &Counter{}
	for cpu := range cpus {
		if err := c.add(all, cpu); err != nil && err != unix.ENODEV { // the CPU is offline
			c.Close()
			return nil, err
		}
	}
	return c, nil
}

// OfProcesses counts the calls of the processes whose directories in /proc list returns, and of their future children.
func OfProcesses(list func() []string) (*Counter, error) {
	// A thread may start another before it has a counter to pass on, so later passes look for new ones.
	const passes = 3
	c := &Counter{}
	counted := map[int]bool{}
	for range passes {
		for _, thread := range threadsOf(list()) {
			if counted[thread] {
				continue
			}
			counted[thread] = true
			if err := c.add(thread, all); err != nil && err != unix.ESRCH { // the thread has exited
				c.Close()
				return nil, err
			}
		}
	}
	return c, nil
}

func threadsOf(processes []string) (threads []int) {
	for _, dir := range processes {
		entries, _ := os.ReadDir(filepath.Join(dir, "task")) // the process may have exited
		for _, entry := range entries {
			if id, err := strconv.Atoi(entry.Name()); err == nil {
				threads = append(threads, id)
			}
		}
	}
	return threads
}

func (c *Counter) add(thread, cpu int) error {
	ids, err := tracepoints()
	if err != nil {
		return fmt.Errorf("find the tracepoints of sync and syncfs: %w", err)
	}
	for _, id := range ids {
		attributes := unix.PerfEventAttr{Type: unix.PERF_TYPE_TRACEPOINT, Config: id, Bits: unix.PerfBitInherit}
		event, err := unix.PerfEventOpen(&attributes, thread, cpu, -1, unix.PERF_FLAG_FD_CLOEXEC)
		if err != nil {
			return err
		}
		c.events = append(c.events, event)
	}
	return nil
}

// Count returns a number that grows with each call, also after the caller has exited. c may be nil.
func (c *Counter) Count() (count uint64) {
	if c == nil {
		return 0
	}
	for _, event := range c.events {
		var value [8]byte
		_, _ = unix.Read(event, value[:]) // only a pinned event can fail
		count += binary.NativeEndian.Uint64(value[:])
	}
	return count
}

// Close releases the counter.
func (c *Counter) Close() {
	for _, event := range c.events {
		_ = unix.Close(event)
	}
	c.events = nil
}
