package procwatch

import (
	"fmt"
	"os"
	"strings"
	"sync"
)

// machineProc is the /proc in which the PIDs of events are valid. It stays open when a namespace mounts its own.
var machineProc = sync.OnceValues(func() (*os.Root, error) { return os.OpenRoot("/proc") })

// nameOf returns the name of a process's program, or "" if the process is gone. Unlike its arguments, the name holds no
// secret, and reading it does not wait for a stalled disk.
func nameOf(pid uint32) string {
	proc, err := machineProc()
	if err != nil {
		return ""
	}
	name, _ := proc.ReadFile(fmt.Sprint(pid, "/comm"))
	return strings.Join(strings.Fields(string(name)), " ")
}

// describe returns text such as "`probe`, started by `sh`", or "" if no name is known.
func (m *member) describe() string {
	var parts []string
	if m.name != "" {
		parts = append(parts, "`"+m.name+"`")
	}
	if m.ancestor != "" {
		parts = append(parts, "started by `"+m.ancestor+"`")
	}
	return strings.Join(parts, ", ")
}
