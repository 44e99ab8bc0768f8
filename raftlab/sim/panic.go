package sim

import (
	"runtime/debug"
	"strings"

	module "coup/internal/version"
)

// ByNode reports whether a panic originated in raftnode, that is, whether the innermost function of this module on the
// stack belongs to raftnode.
func ByNode(stack []byte) bool { return strings.HasPrefix(thrower(stack), "raftnode/") }

// thrower returns the innermost function of this module in a panic's stack trace.
func thrower(stack []byte) string {
	_, thrown, _ := strings.Cut(string(stack), "\npanic(")
	for line := range strings.Lines(thrown) {
		if call, ours := strings.CutPrefix(line, module.Module+"/"); ours {
			return call[:max(0, strings.LastIndexByte(call, '('))]
		}
	}
	return ""
}

// survive turns a panic in raftnode into a failure of the world. It must be deferred by functions that run the nodes.
func (w *World) survive() {
	if w.hand != nil { // the caller of ManualCluster reports the panic
		return
	}
	p := recover()
	if p == nil {
		return
	}
	stack := debug.Stack()
	if !ByNode(stack) {
		panic(p)
	}
	w.fail("node", "panic in %s: %v", thrower(stack), p)
}
