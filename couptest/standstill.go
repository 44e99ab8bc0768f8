package couptest

import (
	"fmt"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// stuckAfter is for how long virtual time may stand still. A second of it takes some milliseconds.
const stuckAfter = time.Minute

// pulse counts the seconds of a run's virtual time.
type pulse struct{ beats atomic.Int64 }

// beat counts, in the bubble, until the test is over there.
func (p *pulse) beat(t *testing.T) {
	for {
		select {
		case <-time.After(time.Second):
			p.beats.Add(1)
		case <-t.Context().Done():
			return
		}
	}
}

// watch ends the program if virtual time stands still: it would hang for ever. It must be called outside of the bubble.
func (p *pulse) watch() (stop func()) {
	done := make(chan struct{})
	go func() {
		for last := int64(-1); ; {
			select {
			case <-done:
				return
			case <-time.After(stuckAfter):
			}
			now := p.beats.Load()
			if now == last && len(simulated(works)) == 0 {
				panic("coup.Simulate: virtual time stands still because of " + strings.Join(simulated(holdsTime), ", ") +
					".\nNo real socket, process or C function can be waited for: a node takes network and disk from its " +
					"host.Host.\nTime stands still, too, while a goroutine waits for a mutex whose holder sleeps. It goes on in " +
					"`coup sweep " + tested() + "`.")
			}
			last = now
		}
	}()
	return func() { close(done) }
}

var (
	goroutine = regexp.MustCompile(`^goroutine \d+ \[([^,]*)(?:, .*)?, synctest bubble \d+\]:`)
	creator   = regexp.MustCompile(`\ncreated by (.*) in goroutine`)
)

// works reports whether a goroutine in a state needs nothing but a processor, for which it may wait long.
func works(state string) bool { return state == "running" || state == "runnable" }

// holdsTime reports whether virtual time stands still as long as a goroutine is in a state.
func holdsTime(state string) bool { return !strings.HasSuffix(state, durable) }

// durable ends the states in which only the bubble itself can wake a goroutine.
const durable = " (durable)"

// simulated are the functions that began goroutines which are in a bubble, and such a state, with that.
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
