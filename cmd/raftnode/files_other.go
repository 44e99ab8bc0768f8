//go:build !unix

package main

// mostFiles returns 0, because the limit on open files is unknown on this platform.
func mostFiles() uint64 { return 0 }
