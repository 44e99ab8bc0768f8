package terminal

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"

	"coup/internal/process"
)

// Interrupts returns two contexts for handling Ctrl-C. stopCtx is canceled by the first interrupt, or when the reader
// of t closes the pipe. killCtx is canceled by the second. Neither ends the program, so the cluster is always removed.
func Interrupts(parent context.Context, t *Terminal) (stopCtx, killCtx context.Context, release func()) {
	killCtx, hurry := context.WithCancel(parent)
	stopCtx, stop := context.WithCancel(killCtx)
	signals := make(chan os.Signal, 4)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	if !signal.Ignored(syscall.SIGHUP) { // respect nohup
		signal.Notify(signals, syscall.SIGHUP)
	}
	// The same Ctrl-C may kill the reader of our output, such as tee. That must not kill this process.
	signal.Ignore(syscall.SIGPIPE)
	t.unread(stop)
	go func() {
		var first time.Time
		for {
			select {
			case <-killCtx.Done():
				return
			case <-signals:
			}
			switch {
			case first.IsZero():
				first = time.Now()
				t.Printf("  %s\n", t.Paint(Yellow, "interrupted: healing faults, then checking the history so far. Interrupt again to skip this"))
				stop()
			case time.Since(first) > process.SecondInterrupt:
				t.Printf("  %s\n", t.Paint(Yellow, "interrupted again: removing the cluster"))
				hurry()
			}
		}
	}()
	return stopCtx, killCtx, func() {
		signal.Stop(signals)
		hurry()
	}
}
