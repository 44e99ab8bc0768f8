// Package machine measures the CPU time and the memory that are left for more work. It reads /proc, so its figures are
// unknown except on Linux.
package machine

import (
	"cmp"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"coup/internal/process"
)

// AvailableMemory returns the bytes that programs can still get without swapping, within the limits of this
// process's control groups. It is 0 if that is unknown.
func AvailableMemory() uint64 { return availableMemory("/") }

func availableMemory(root string) uint64 {
	first := func(dir, file, prefix string) uint64 {
		if numbers := numbersAfter(read(dir, file), prefix); len(numbers) > 0 {
			return numbers[0]
		}
		return 0
	}
	available := first(root, "proc/meminfo", "MemAvailable:") << 10
	for _, dir := range groups(root, "memory") {
		used := cmp.Or(first(dir, "memory.stat", "anon "), first(dir, "memory.stat", "total_rss "))
		for _, file := range []string{"memory.max", "memory.high", "memory.limit_in_bytes"} {
			if limit := first(dir, file, ""); limit > 0 {
				available = min(available, limit-min(used, limit-1))
			}
		}
	}
	return available
}

// A Meter measures idle CPU time. It is not safe for concurrent use.
type Meter struct {
	root  string
	cpus  float64
	at    time.Time
	idle  uint64
	usage map[string]uint64 // by process; nil unless the processes may use only a part of the CPUs that they can run on
}

// NewMeter returns a Meter for this process's [CPUs]. If it can run on more than those, as under the quota of a
// container, the time of all visible processes counts against that number.
func NewMeter() *Meter {
	m := &Meter{root: "/", cpus: CPUs()}
	m.Idle()
	return m
}

// ticksPerSecond is the unit of the times in /proc.
const ticksPerSecond = 100

// Idle returns the mean number of usable CPUs that have been idle since the previous call, or 0 if that is unknown. Its
// resolution is 10 ms of CPU time.
func (m *Meter) Idle() float64 { return m.idleAt(time.Now()) }

func (m *Meter) idleAt(now time.Time) float64 {
	const idleColumn, ioWaitColumn = 3, 4
	stat, allowed, ticks := read(m.root, "proc/stat"), m.allowedCPUs(), uint64(0)
	for _, cpu := range allowed {
		// Waiting for I/O counts as idle, because a single blocked writer makes a whole CPU seem to wait.
		if columns := numbersAfter(stat, "cpu"+strconv.Itoa(cpu)+" "); len(columns) > ioWaitColumn {
			ticks += columns[idleColumn] + columns[ioWaitColumn]
		}
	}
	elapsed := now.Sub(m.at).Seconds() * ticksPerSecond
	idle := (float64(ticks) - float64(m.idle)) / elapsed
	if m.at, m.idle = now, ticks; m.cpus < float64(len(allowed)) {
		idle = min(idle, m.cpus-float64(m.used())/elapsed)
	}
	return max(idle, 0)
}

// allowedCPUs returns the numbers of the CPUs on which this process can run.
func (m *Meter) allowedCPUs() (cpus []int) {
	_, list, _ := strings.Cut(read(m.root, "proc/self/status"), "Cpus_allowed_list:")
	list, _, _ = strings.Cut(list, "\n")
	for span := range strings.SplitSeq(strings.TrimSpace(list), ",") {
		bounds := strings.Split(span, "-")
		from, err := strconv.Atoi(bounds[0])
		to, _ := strconv.Atoi(bounds[len(bounds)-1])
		for cpu := from; err == nil && cpu <= to; cpu++ {
			cpus = append(cpus, cpu)
		}
	}
	return cpus
}

// used returns the ticks that the running processes have used since the previous call.
func (m *Meter) used() (ticks uint64) {
	usage := map[string]uint64{}
	for _, dir := range processes(m.root) {
		usage[dir], _ = ticksOf(dir)
		ticks += usage[dir] - min(usage[dir], m.usage[dir])
	}
	m.usage = usage
	return ticks
}

// Used returns the CPU time that this process, the other given ones and all their descendants have used, including
// those that have exited, and the bytes of memory that they hold without sharing them.
func Used(others ...int) (cpu time.Duration, memory uint64) {
	self, _ := os.Readlink("/proc/self") // /proc may belong to another PID namespace
	pid, _ := strconv.Atoi(self)
	return used(process.Descendants(append([]int{pid}, others...)...))
}

// statOf returns the status fields of the process with a directory, starting with its state.
func statOf(dir string) []string {
	stat := read(dir, "stat")
	return strings.Fields(stat[strings.LastIndexByte(stat, ')')+1:])
}

func used(dirs []string) (cpu time.Duration, memory uint64) {
	const residentField, sharedField = 1, 2
	for _, dir := range dirs {
		own, children := ticksOf(dir)
		cpu += time.Duration(own+children) * time.Second / ticksPerSecond
		if pages := numbersAfter(read(dir, "statm"), ""); len(pages) > sharedField {
			memory += (pages[residentField] - pages[sharedField]) * uint64(os.Getpagesize())
		}
	}
	return cpu, memory
}

// processes returns the directories of the visible processes.
func processes(root string) []string {
	dirs, _ := filepath.Glob(filepath.Join(root, "proc", "[0-9]*")) // the pattern is valid
	return dirs
}

// ticksOf returns the CPU time of the process with a directory, and of its exited children.
func ticksOf(dir string) (own, children uint64) {
	const firstField, count = 11, 4 // counted from the state: user and system time, and the same of the children
	fields := statOf(dir)
	if len(fields) < firstField+count {
		return 0, 0
	}
	var ticks [count]uint64
	for i := range ticks {
		ticks[i], _ = strconv.ParseUint(fields[firstField+i], 10, 64)
	}
	return ticks[0] + ticks[1], ticks[2] + ticks[3]
}

// read returns the content of a file, or "" if it cannot be read.
func read(dir, file string) string {
	text, _ := os.ReadFile(filepath.Join(dir, file))
	return string(text)
}

// numbersAfter returns the numbers in the first line of a text that has a prefix, or nil if there is no such line.
func numbersAfter(text, prefix string) (numbers []uint64) {
	for line := range strings.Lines(text) {
		if rest, found := strings.CutPrefix(line, prefix); found {
			for word := range strings.FieldsSeq(rest) {
				if n, err := strconv.ParseUint(word, 10, 64); err == nil {
					numbers = append(numbers, n)
				}
			}
			break
		}
	}
	return numbers
}
