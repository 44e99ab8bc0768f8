package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"
)

// mostEnding is the time allowed for a graceful shutdown. Docker allows 10 s.
const mostEnding = 8 * time.Second

// oneTelling is the period within which repeated signals count as one. timeout(1) sends its signal twice, and a
// terminal also signals a parent process that forwards it.
const oneTelling = time.Second

// untilTold returns a context that is canceled by SIGTERM or SIGINT. The process exits immediately on a second signal,
// or if shutdown takes longer than mostEnding. A hanging disk could otherwise block it forever, and a node can always
// recover from a crash.
func untilTold() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	told := make(chan os.Signal, 2)
	signal.Notify(told, syscall.SIGTERM, syscall.SIGINT)
	go func() {
		<-told
		cancel()
		late := time.After(mostEnding)
		why := "received a second stop signal"
		for begun := time.Now(); time.Since(begun) < oneTelling; {
			select {
			case <-told:
			case <-late:
				why = fmt.Sprintf("shutdown did not finish within %v", mostEnding)
			}
		}
		fmt.Fprintf(os.Stderr, "raftnode: %s; exiting immediately, as in a crash\n", why)
		os.Exit(exitAtOnce)
	}()
	return ctx
}
