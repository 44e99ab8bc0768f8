package workload

import (
	"fmt"
	"math/rand/v2"
	"time"

	"coup/history"
)

// pace has the clients of a load take turns, as often as its rate says.
type pace struct {
	options Options
	random  *rand.Rand
	slots   *slots
	next    time.Duration        // nothing before
	draw    func(process int) Op // chooses what the process does whose turn it is
	created int                  // objects so far

	// The remaining fields are used by varied loads only.
	rare      []func() (Op, bool) // each returns an operation of a rare class, if it can
	recovered bool                // all faults are healed for good
	turns     int                 // operations since then
	others    *slots              // of the read-only clients; nil if there are none
}

// key names an object; they count from 1.
func (p *pace) key(n int) string { return fmt.Sprintf("%s%d", p.options.KeyPrefix, n) }

// keys are those of all objects so far.
func (p *pace) keys() (all []string) {
	for n := range p.created {
		all = append(all, p.key(n+1))
	}
	return all
}

// Next implements Generator.
func (p *pace) Next(now time.Duration) Next { return p.turn(now, p.draw) }

// Completed implements Generator.
func (p *pace) Completed(e history.Event) { p.slots.release(e) }

// newPace has draws of its own for each name.
func newPace(options Options, name string) pace {
	random := rand.New(rand.NewPCG(options.Seed, stream(name)))
	slots := newSlots(0, options.Concurrency, options.Nodes, random)
	slots.movesOn = options.MovesOn
	return pace{options: options, random: random, slots: slots}
}

// latest is how late timers wake up on a machine that has nothing else to do. At high rates several operations are due
// by then.
const latest = 2 * time.Millisecond

// turn answers a generator's Next: draw chooses what the process does whose turn it is.
func (p *pace) turn(now time.Duration, draw func(process int) Op) Next {
	if now >= p.options.Until {
		return Next{Kind: Done}
	}
	if now < p.next {
		return Next{Kind: Wait, At: min(p.next, p.options.Until)}
	}
	process, node, free := p.slots.take()
	if !free {
		return Next{Kind: Wait, At: p.options.Until}
	}
	interval := time.Duration(float64(time.Second) / p.options.Rate)
	// A late call is made up for, but not a long stall: that would end in a burst.
	p.next = max(p.next, now-max(interval, latest)) + time.Duration(p.random.Int64N(int64(2*interval)))
	var op Op
	if p.options.Varied {
		op = p.classified(process, draw)
	} else {
		op = draw(process)
	}
	op.Process, op.Node = process, node
	return Next{Kind: Invoke, Op: op}
}

// Ask implements Generator.
func (p *pace) Ask(nodes []string) { p.slots.setNodes(nodes) }

// SetNodes is Ask, for programs that call it so of Registers.
func (p *pace) SetNodes(nodes []string) { p.Ask(nodes) }

// UnusedProcess is a number from which on no process was ever used.
func (p *pace) UnusedProcess() int {
	if p.others != nil {
		return max(p.slots.unused(), p.others.unused())
	}
	return p.slots.unused()
}
