// Package nodelog records what the nodes say. Every environment passes a node's output to a [Writer], and a [Recorder]
// adds the node's own log files and the crashes of its child processes. Each source is kept as a plain log in the
// node's directory, and all its lines enter the node's stream with their time and the start that wrote them.
package nodelog

import (
	"io/fs"
	"path"
	"slices"
	"strings"
)

const (
	// Dir holds the further logs, in the directory of a node.
	Dir = "logs"
	// KernelFile has a line for each event that the kernel has reported. It is absent if none can be seen.
	KernelFile = "kernel.log"
)

// The lines of KernelFile. They are stored, so they never change.
const (
	Died       = "kernel: a child process died of "                            // followed by a Signal's Name
	ParentSent = "kernel: a parent sent its child "                            // likewise
	Raised     = "kernel: another process raised "                             // likewise
	Probed     = "kernel: before the server listened, as in its first start: " // likewise; it precedes Died
	Named      = "kernel: that process was "                                   // and its description; it follows Died
	Incomplete = "kernel: some events are missing"
	Watched    = "kernel: all processes of this start are watched"
	Failed     = "kernel: a child process exited with an error" // only the first of each start
)

// IsStatus reports whether a line is one of KernelFile that names no signal. The node did not write it.
func IsStatus(line string) bool {
	return line == Incomplete || line == Watched || line == Failed || strings.HasPrefix(line, Named)
}

// A Signal is a signal that means a crash.
type Signal struct {
	Number      int // on Linux
	Name        string
	Description string
}

// Signals lists the signals that mean a crash of any process.
var Signals = []Signal{{4, "SIGILL", "illegal instruction"}, {6, "SIGABRT", "aborted"}, {7, "SIGBUS", "bus error"},
	{8, "SIGFPE", "floating point exception"}, {11, "SIGSEGV", "segmentation fault"}}

// All returns the paths of all logs in a run's directory.
func All(run fs.FS) []string {
	output, _ := fs.Glob(run, "nodes/*/*.log") // the patterns are well formed
	further, _ := fs.Glob(run, "nodes/*/"+Dir+"/*.log")
	return slices.Concat(output, further)
}

// Written returns the paths from [All] whose text the nodes have written themselves.
func Written(run fs.FS) []string {
	return slices.DeleteFunc(All(run), func(name string) bool {
		return strings.HasSuffix(name, "/"+Dir+"/"+KernelFile) || path.Base(name) == LostFile
	})
}

// Owner returns the node of a path from [All], and whether the log is in its [Dir].
func Owner(path string) (node string, further bool) {
	parts := strings.Split(path, "/")
	return parts[1], len(parts) > 3
}

// NoChildFailed reports whether the kernel has seen every exit of a node's child processes, and none was a crash or
// an error.
func NoChildFailed(run fs.FS, node string) bool {
	events, _ := fs.ReadFile(run, path.Join("nodes", node, Dir, KernelFile))
	return len(events) > 0 && strings.ReplaceAll(string(events), Watched+"\n", "") == ""
}

// Unbuffered is an environment variable that keeps Python from holding back output, which a kill would discard.
const Unbuffered = "PYTHONUNBUFFERED=1"

// PlainTerminal holds the environment variables that ask programs not to decorate their output for a terminal.
var PlainTerminal = []string{"TERM=dumb", "NO_COLOR=1", "PAGER=cat"}
