//go:build unix

package endpoints

import (
	"os"
	"syscall"
)

// executeAgain replaces this process with one that has the current os.Args and environment. It returns if that fails.
func executeAgain() {
	if self, err := os.Executable(); err == nil {
		_ = syscall.Exec(self, os.Args, os.Environ())
	}
}
