package command

import (
	"fmt"
	"os"
	"sync"
	"time"

	"coup/internal/format"
)

// repeatProgress returns a function that passes a build's progress messages to show. Once a second until stop is
// called, it also repeats the last message with the elapsed time, because a build or download may be silent for
// minutes. Nothing is shown before the first message, so a program that is already cached causes no output.
func repeatProgress(show func(elapsed time.Duration, text string)) (report func(text string), stop func()) {
	var (
		mu      sync.Mutex
		last    string
		began   = time.Now()
		done    = make(chan struct{})
		ticking sync.WaitGroup
	)
	showLast := func() {
		switch elapsed := time.Since(began); {
		case last == "":
		case elapsed < time.Second:
			show(elapsed, last)
		default:
			show(elapsed, fmt.Sprintf("%s [%s]", last, format.Short(elapsed.Truncate(time.Second))))
		}
	}
	ticking.Go(func() {
		for tick := time.Tick(time.Second); ; {
			select {
			case <-done:
				return
			case <-tick:
				mu.Lock()
				showLast()
				mu.Unlock()
			}
		}
	})
	report = func(text string) {
		mu.Lock()
		defer mu.Unlock()
		last = text
		showLast()
	}
	return report, func() {
		close(done)
		ticking.Wait()
	}
}

// showBuild implements testbed.Testbed.Building with a status line on standard error.
func (a *app) showBuild() (show func(text string), done func()) {
	t := a.terminal(os.Stderr)
	show, stop := repeatProgress(t.Status)
	return show, func() {
		stop()
		t.Erase()
	}
}
