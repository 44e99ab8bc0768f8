package couptest

import (
	"context"
	"fmt"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"coup/internal/process"
)

const (
	// heartbeat is the virtual time between two progress signals from a run.
	heartbeat = 100 * time.Millisecond
	// stuckAfter is how long, in real time, virtual time may fail to advance.
	stuckAfter = time.Minute
)

// crawlAfter is how much CPU time a run may use before it can be interrupted for being too slow.
var crawlAfter = 10 * time.Second

// A watchdog observes a run from outside its synctest bubble. It interrupts a run that is slower than real time, and
// terminates the program if virtual time stops advancing.
type watchdog struct {
	beats       atomic.Int64
	interrupted atomic.Pointer[string] // why
	stopped     chan struct{}
}

// startWatchdog must be called outside of the bubble. No run is interrupted before the deadline, or if it is zero.
func startWatchdog(deadline time.Time) *watchdog {
	w := &watchdog{stopped: make(chan struct{})}
	interval, crawlAfter := crawlAfter/10, crawlAfter
	if deadline.IsZero() {
		interval = stuckAfter // a deterministic run should be disturbed as little as possible
	}
	begun, cpu := time.Now(), process.Time()
	go func() {
		for beats, progressed := int64(0), begun; ; {
			select {
			case <-w.stopped:
				return
			case <-time.After(interval):
			}
			if now := w.beats.Load(); now != beats {
				beats, progressed = now, time.Now()
			}
			// CPU time does not count a loaded machine against the run, and real time does not count parallel tests.
			spent, virtual := min(process.Time()-cpu, time.Since(begun)), time.Duration(beats)*heartbeat
			if !deadline.IsZero() && time.Now().After(deadline) && spent > max(crawlAfter, virtual) {
				w.interrupted.CompareAndSwap(nil, new(fmt.Sprintf("The run was interrupted because the Budget was used up, "+
					"and %v of virtual time had taken %v. Look for a loop with a very short sleep, or raise Budget.",
					virtual, spent.Round(time.Second))))
			}
			if time.Since(progressed) >= stuckAfter {
				w.checkStuck()
			}
		}
	}()
	return w
}

// checkStuck terminates the program, unless the run is busy computing and has not been interrupted. There is no other
// way to end a bubble.
func (w *watchdog) checkStuck() {
	busy := simulated(works)
	switch {
	case len(busy) == 0:
		panic("couptest.Simulate: virtual time is blocked by " + strings.Join(simulated(holdsTime), ", ") +
			".\nA node cannot wait for a real socket, a process or a C function. It must take its network and its disk " +
			"from its host.Host.\nUnder go test, time also stops while a goroutine waits for a mutex whose holder " +
			"sleeps. That works under `coup sweep " + tested() + "`.")
	case w.interruption() != "":
		panic("couptest.Simulate: the Budget is used up, and virtual time cannot advance because a goroutine never " +
			"blocks. It was started by one of " + strings.Join(busy, ", "))
	}
}

// watch must be called in the bubble. It returns a context that ends when the run is interrupted.
func (w *watchdog) watch(ctx context.Context) context.Context {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		defer cancel()
		ticker := time.NewTicker(heartbeat)
		defer ticker.Stop()
		for w.interruption() == "" {
			select {
			case <-ticker.C:
				w.beats.Add(1)
			case <-ctx.Done():
				return
			}
		}
	}()
	return ctx
}

// interruption returns why the run was interrupted, or "" if it was not.
func (w *watchdog) interruption() string {
	if why := w.interrupted.Load(); why != nil {
		return *why
	}
	return ""
}

func (w *watchdog) stop() { close(w.stopped) }

var (
	goroutine = regexp.MustCompile(`^goroutine \d+ \[([^,]*)(?:, .*)?, synctest bubble \d+\]:`)
	creator   = regexp.MustCompile(`\ncreated by (.*) in goroutine`)
)

// works reports whether a goroutine in this state needs only a CPU.
func works(state string) bool { return state == "running" || state == "runnable" }

// holdsTime reports whether a goroutine in this state keeps virtual time from advancing.
func holdsTime(state string) bool { return !strings.HasSuffix(state, durable) }

// durable is the suffix of the goroutine states that only another goroutine in the bubble can end.
const durable = " (durable)"

// simulated lists the goroutines in bubbles whose state matches, each as the function that started it and its state.
func simulated(in func(state string) bool) (by []string) {
	stacks := make([]byte, 8<<20)
	for stack := range strings.SplitSeq(string(stacks[:runtime.Stack(stacks, true)]), "\n\n") {
		state, from := goroutine.FindStringSubmatch(stack), creator.FindStringSubmatch(stack)
		if state == nil || from == nil || !in(state[1]) {
			continue
		}
		if one := fmt.Sprintf("%s (%s)", from[1], strings.TrimSuffix(state[1], durable)); !slices.Contains(by, one) {
			by = append(by, one)
		}
	}
	return by
}
