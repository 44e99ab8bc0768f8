//go:build !linux

package footprint

import (
	"io/fs"
	"time"
)

// ReadTable returns an empty list, since nodes run only on Linux.
func ReadTable() Table { return Table{} }

// Uptime returns 0.
func Uptime() time.Duration { return 0 }

// Measure measures nothing.
func Measure([]int) (u Use, ok bool) { return u, false }

func threadTimes([]string) map[int]threadTime { return nil }

func stored(info fs.FileInfo) int64 { return info.Size() }
