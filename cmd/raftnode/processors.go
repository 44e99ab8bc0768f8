package main

import (
	"os"
	"runtime"
)

// spread returns a function that sets GOMAXPROCS to 1 while the node is idle, and restores it when the node is busy. An
// idle node wakes about ten times per second to pass a message between goroutines. The runtime then wakes a thread for
// each CPU, which finds no work. That would account for a fifth of an idle node's CPU time.
func spread() (quiet func(bool)) {
	all, chosen := runtime.GOMAXPROCS(0), os.Getenv("GOMAXPROCS") != ""
	return func(quiet bool) {
		switch {
		case quiet:
			runtime.GOMAXPROCS(1)
		case chosen:
			runtime.GOMAXPROCS(all)
		default:
			runtime.SetDefaultGOMAXPROCS() // follows the current number of CPUs
		}
	}
}
