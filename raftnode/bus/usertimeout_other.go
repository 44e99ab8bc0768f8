//go:build !linux

package bus

import "syscall"

// setUserTimeout does nothing on this platform. The bus's own timeouts still apply.
func setUserTimeout(_, _ string, _ syscall.RawConn) error { return nil }
