package process

import (
	"context"
	"os"
	"os/signal"
	"runtime"
	"syscall"
	"time"
)

// postponeGrace is how long the work of PostponeSignals may continue after a signal.
const postponeGrace = 15 * time.Second

// PostponeSignals calls work, and holds back SIGINT, SIGTERM and SIGHUP until it has returned, so that it can remove
// what it has created. The context of work is canceled if it is still running 15 s after a signal. On Windows, where a
// process cannot send itself these signals, nothing is held back.
func PostponeSignals(ctx context.Context, work func(context.Context)) {
	signals := make(chan os.Signal, 1)
	for _, s := range []os.Signal{os.Interrupt, syscall.SIGTERM, syscall.SIGHUP} {
		if runtime.GOOS != "windows" && !signal.Ignored(s) { // respect nohup
			signal.Notify(signals, s)
		}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	held := make(chan os.Signal)
	go func() {
		s := <-signals // nil if the channel was closed without a signal
		defer time.AfterFunc(postponeGrace, cancel).Stop()
		held <- s
	}()
	work(ctx)
	signal.Stop(signals)
	close(signals)
	if s := <-held; s != nil {
		if self, err := os.FindProcess(os.Getpid()); err == nil && self.Signal(s) == nil {
			time.Sleep(time.Second) // delivery is asynchronous, and the caller must not start anything in the meantime
		}
	}
}
