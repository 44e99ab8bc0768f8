//go:build linux

package vdso

import (
	"fmt"
	"os"
	"strings"
	"time"
)

// offsets holds how far each real clock of a process is ahead of the tracer's, in nanoseconds. They differ only if the
// process is in another time namespace, as in a container that was restored from a checkpoint.
type offsets [clocks]int64

func offsetsOf(pid int) (o offsets) {
	own, its := namespaceOffsets(os.Getpid()), namespaceOffsets(pid)
	for clock := range o {
		o[clock] = its[clock] - own[clock]
	}
	return o
}

// namespaceOffsets returns the offsets of a process's time namespace from the machine's clocks.
func namespaceOffsets(pid int) (o offsets) {
	// The file describes the namespace of future children. A process that has just created one is still in its parent's.
	for pid > 1 {
		current, _ := os.Readlink(procDir(pid) + "/ns/time")
		if future, _ := os.Readlink(procDir(pid) + "/ns/time_for_children"); current == future {
			break
		}
		pid = statusField(pid, "PPid")
	}
	text, _ := os.ReadFile(procDir(pid) + "/timens_offsets") // missing if the kernel has no time namespaces
	for line := range strings.Lines(string(text)) {
		var name string
		var seconds, nanoseconds int64
		_, _ = fmt.Sscan(line, &name, &seconds, &nanoseconds)
		switch offset := seconds*int64(time.Second) + nanoseconds; name {
		case "monotonic", "1":
			o[monotonic], o[raw] = offset, offset
		case "boottime", "7":
			o[boot] = offset
		}
	}
	return o
}

// shifted returns the same skew for a process whose real clocks are ahead by sign times the offsets.
func (s skew) shifted(o offsets, sign int64) skew {
	for clock := range s {
		if s[clock] != (line{}) {
			s[clock].Since += sign * o[clock]
			s[clock].Then += sign * o[clock]
		}
	}
	return s
}
