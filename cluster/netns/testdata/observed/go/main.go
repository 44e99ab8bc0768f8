// This program changes files while timers and children send signals, and prints what it notices. It avoids package
// os, which repeats interrupted calls.
package main

import (
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"syscall"

	"golang.org/x/sys/unix"
)

func main() {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGALRM, syscall.SIGCHLD)
	tick := unix.Timeval{Usec: 200}
	if _, err := unix.Setitimer(unix.ItimerReal, unix.Itimerval{Interval: tick, Value: tick}); err != nil {
		panic(err)
	}
	failed := 0
	for i := range 500 {
		if i%50 == 0 && exec.Command("true").Start() != nil {
			failed++
		}
		if syscall.Mkdir("a", 0o755) != nil || syscall.Rename("a", "b") != nil || syscall.Rmdir("b") != nil {
			failed++
		}
	}
	_, err := unix.IoctlGetTermios(1, unix.TCGETS)
	fmt.Printf("failed=%d terminal=%t\n", failed, err == nil)
}
