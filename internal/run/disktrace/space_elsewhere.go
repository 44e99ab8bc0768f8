//go:build !linux

package disktrace

// CheckSpace returns nil, because only Linux records disks.
func CheckSpace(string) error { return nil }
