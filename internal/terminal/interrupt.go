package terminal

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"time"

	"coup/internal/process"
)

// Interrupts makes two contexts of Ctrl-C: stopCtx ends at the first, or when nobody reads what t prints any more,
// killCtx at the second. Neither ends the program: what a run made is removed in any case.
func Interrupts(parent context.Context, t *Terminal) (stopCtx, killCtx context.Context, release func()) {
	killCtx, hurry := context.WithCancel(parent)
	stopCtx, stop := context.WithCancel(killCtx)
	signals := make(chan os.Signal, 4)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	if !signal.Ignored(syscall.SIGHUP) { // as nohup has it
		signal.Notify(signals, syscall.SIGHUP)
	}
	// Whoever reads what is printed may go at the same Ctrl-C, as `tee` does: that is no death of ours.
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
				t.Printf("  %s\n", t.Paint(Yellow, "interrupted: healing, then checking what is there. Once more to hurry"))
				stop()
			case time.Since(first) > process.SecondInterrupt:
				t.Printf("  %s\n", t.Paint(Yellow, "interrupted again: removing what was started"))
				hurry()
			}
		}
	}()
	return stopCtx, killCtx, func() {
		signal.Stop(signals)
		hurry()
	}
}
