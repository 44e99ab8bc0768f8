//go:build !linux

package disktrace

// CheckSpace returns nil, because only Linux records disks.
func CheckSpace(string) error { return nil }

// HasSpace returns true, for the same reason.
func HasSpace(string, uint64) bool { return true }
