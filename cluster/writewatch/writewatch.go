// Package writewatch decides whose file system calls coup may intercept.
//
// A thread waits interruptibly for a seccomp supervisor. So a signal whose handler lacks SA_RESTART fails an
// intercepted call with EINTR, even a rename on a local disk. Go's runtime sets that flag for all handlers.
package writewatch

import (
	"debug/buildinfo"
)

// Allowed reports whether a program may be watched. setting is cluster.Process.WatchWrites.
func Allowed(program string, setting *bool) bool {
	if setting != nil {
		return *setting
	}
	_, err := buildinfo.ReadFile(program)
	return err == nil
}

// Alone is the note for a default run in namespaces whose nodes are not watched.
const Alone = "coup adds no clusters by itself, because it does not watch this program's writes. See watch_writes."

// Unseen is the note for a run that would have used the watch.
const Unseen = "coup did not watch the nodes' writes outside {data}, so it may have missed state there. See watch_writes."
