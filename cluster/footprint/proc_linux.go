package footprint

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// tick is the unit of the times in /proc/PID/stat.
const tick = 10 * time.Millisecond

// ReadTable lists the processes that this one can see. The list is empty if there is no /proc.
func ReadTable() Table {
	const parentField, startField = 1, 19
	t := Table{children: map[int][]int{}, began: map[int]time.Duration{}}
	names, _ := list("/proc")
	var buffer [1024]byte
	for _, name := range names {
		pid, err := strconv.Atoi(name)
		if err != nil {
			continue
		}
		stat := read("/proc/"+name+"/stat", buffer[:])
		fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
		if len(fields) <= startField {
			continue
		}
		parent, _ := strconv.Atoi(fields[parentField])
		ticks, _ := strconv.ParseInt(fields[startField], 10, 64)
		t.children[parent] = append(t.children[parent], pid)
		t.began[pid] = time.Duration(ticks) * tick
	}
	return t
}

// Uptime returns the time since the machine started.
func Uptime() time.Duration {
	var up unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_BOOTTIME, &up) // cannot fail for this clock
	return time.Duration(up.Nano())
}

// Measure returns what some processes use. ok is false if all of them have exited, or are exiting.
func Measure(pids []int) (u Use, ok bool) {
	var shared int64
	var buffer [4096]byte
	for _, pid := range pids {
		dir := "/proc/" + strconv.Itoa(pid)
		descriptors, err := countFiles(dir) // first, since an exiting process loses its memory before its files
		status := read(dir+"/status", buffer[:])
		if len(status) > 0 {
			u.Processes++
		}
		anonymous, alive := field(status, "RssAnon")
		if !alive {
			continue
		}
		swapped, _ := field(status, "VmSwap")
		mapped, _ := field(status, "RssShmem")
		threads, _ := field(status, "Threads")
		ok, shared = true, max(shared, mapped<<10)
		u.Memory += (anonymous + swapped) << 10
		u.Threads += int(threads)
		if err != nil || u.Files == Unknown {
			u.Files = Unknown
		} else {
			u.Files += descriptors
		}
	}
	u.Memory += shared
	return u, ok
}

// threadTimes returns the times of all threads of some processes, by ID.
func threadTimes(processes []string) map[int]threadTime {
	times := map[int]threadTime{}
	var buffer [128]byte
	for _, process := range processes {
		dir := process + "/task/"
		names, _ := list(dir) // it may have exited
		for _, name := range names {
			var t threadTime
			id, _ := strconv.Atoi(name)
			if _, err := fmt.Sscan(string(read(dir+name+"/schedstat", buffer[:])), &t.ran, &t.waited); err == nil {
				times[id] = t
			}
		}
	}
	return times
}

// countFiles returns how many descriptors the process with a directory has open. Since Linux 6.2, that is the size of
// their directory, which every user may ask for.
func countFiles(dir string) (int, error) {
	if info, err := os.Stat(dir + "/fd"); err == nil && info.Size() > 0 {
		return int(info.Size()), nil
	}
	names, err := list(dir + "/fd")
	return len(names), err
}

// field returns a number in the text of /proc/PID/status.
func field(status []byte, name string) (int64, bool) {
	_, rest, found := bytes.Cut(status, []byte("\n"+name+":"))
	line, _, _ := bytes.Cut(rest, []byte("\n"))
	n, err := strconv.ParseInt(strings.TrimSpace(strings.TrimSuffix(string(line), "kB")), 10, 64)
	return n, found && err == nil
}

// read returns the beginning of a file in /proc, or nothing. It needs fewer system calls than os.ReadFile.
func read(path string, buffer []byte) []byte {
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil
	}
	defer unix.Close(fd)
	n, _ := unix.Read(fd, buffer)
	return buffer[:max(0, n)]
}

func list(path string) ([]string, error) {
	dir, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	return dir.Readdirnames(0)
}

// stored returns the size of a file without its holes.
func stored(info fs.FileInfo) int64 {
	if stat, ok := info.Sys().(*syscall.Stat_t); ok {
		return min(info.Size(), stat.Blocks*512)
	}
	return info.Size()
}
