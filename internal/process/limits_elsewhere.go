//go:build !linux

package process

import (
	"os"
	"syscall"
	"time"
)

// LimitMemory does nothing, because only Linux can set the limits of another process.
func LimitMemory(*os.Process, uint64) {}

// LimitTime does nothing on this system.
func LimitTime(*os.Process, time.Duration) {}

// relaxTimers does nothing on this system.
func relaxTimers() (restore func()) { return func() {} }

// endWithParent does nothing on this system.
func endWithParent(*syscall.SysProcAttr) {}
