//go:build !linux

package stray

import "time"

const noAccessTime = 0

func accessTime(string) time.Time { return time.Time{} }
