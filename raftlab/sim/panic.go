package sim

import (
	"runtime/debug"
	"strings"

	module "coup/internal/version"
)

// ByNode reports whether a panic is a node's own, by its stack: of this module's functions the innermost is the node's.
func ByNode(stack []byte) bool { return strings.HasPrefix(thrower(stack), "raftnode/") }

// thrower is the innermost of this module's functions in the stack of a panic.
func thrower(stack []byte) string {
	_, thrown, _ := strings.Cut(string(stack), "\npanic(")
	for line := range strings.Lines(thrown) {
		if call, ours := strings.CutPrefix(line, module.Module+"/"); ours {
			return call[:max(0, strings.LastIndexByte(call, '('))]
		}
	}
	return ""
}

// survive is deferred where nodes take their turns: a node's own panic is the world's failure.
func (w *World) survive() {
	if w.hand != nil { // whoever drives it says so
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
