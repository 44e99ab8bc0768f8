package workload

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"time"

	"coup/history"
)

// pace schedules a load's operations at the configured rate, and assigns each to an idle client.
type pace struct {
	options  Options
	random   *rand.Rand
	slots    *slots
	next     time.Duration        // earliest time of the next operation
	generate func(process int) Op // chooses the next operation of a process
	created  int                  // number of objects created so far

	// The remaining fields are used by varied loads only.
	rare      []func() (Op, bool) // each returns an operation of a rare class, if it can
	burst     bool                // see BurstBegan
	lull      bool                // see LullBegan
	light     bool                // see LightBegan
	focus     string              // the node that gets all operations, if any; see FocusBegan
	recovered bool                // all faults are healed, and no more will be injected
	turns     int                 // operations since then
	others    *slots              // of the read-only clients; nil if there are none
}

// key returns the key of the nth object, counting from 1.
func (p *pace) key(n int) string { return fmt.Sprintf("%s%d", p.options.KeyPrefix, n) }

// keys returns the keys of all objects created so far.
func (p *pace) keys() (all []string) {
	for n := range p.created {
		all = append(all, p.key(n+1))
	}
	return all
}

// Next implements Generator.
func (p *pace) Next(now time.Duration) Next { return p.turn(now, p.generate) }

// Completed implements Generator.
func (p *pace) Completed(e history.Event) { p.slots.release(e) }

// newPace returns a pace whose random stream is derived from the seed and name.
func newPace(options Options, name string) pace {
	random := rand.New(rand.NewPCG(options.Seed, stream(name)))
	slots := newSlots(0, options.Concurrency, options.Nodes, random)
	slots.switchOnFailure = options.SwitchOnFailure
	return pace{options: options, random: random, slots: slots}
}

// timerSlack is how late a timer may fire on an idle machine. At high rates, several operations become due in that
// time.
const timerSlack = 2 * time.Millisecond

// burstSlack replaces timerSlack in a burst. A busy machine then gets writes in batches, which cost it less.
const burstSlack = 50 * time.Millisecond

// turn implements Generator.Next. If an operation is due and a process is idle, it calls generate to choose the
// operation.
func (p *pace) turn(now time.Duration, generate func(process int) Op) Next {
	if now >= p.options.Until {
		return Next{Kind: Done}
	}
	if now < p.next {
		return Next{Kind: Wait, At: min(p.next, p.options.Until)}
	}
	p.slots.balances = p.burst
	process, _, free := p.slots.claim()
	if !free {
		return Next{Kind: Wait, At: p.options.Until}
	}
	interval, slack := p.scaled(p.interval()), timerSlack
	if p.burst {
		slack = burstSlack
	}
	// Catch up after a late call, but not after a long stall, which would cause a burst.
	p.next = max(p.next, now-max(interval, slack)) + p.gap(interval)
	var op Op
	if p.options.Varied {
		op = p.classified(process, generate)
	} else {
		op = generate(process)
	}
	op.Process, op.Node = process, cmp.Or(p.focus, p.slots.node[p.slots.slot(process)]) // generate may have moved it
	return Next{Kind: Invoke, Op: op}
}

const (
	// meanBatch is the mean number of operations that are sent at once in a light phase. They would otherwise never
	// overlap, and a batch wakes each process only once.
	meanBatch = 3
	// longestLightInterval bounds the slowdown of a light phase, because proofs and time limits need some operations.
	longestLightInterval = 100 * time.Millisecond
)

// gap returns a random time until the next operation. Its mean is interval, except in a light phase.
func (p *pace) gap(interval time.Duration) time.Duration {
	if p.light && p.random.IntN(meanBatch) > 0 {
		return 0
	}
	if p.light {
		interval = meanBatch * min(interval*lightFactor, max(interval, longestLightInterval))
	}
	return time.Duration(p.random.Int64N(int64(2 * interval)))
}

// scaled applies Options.RateFactor to a time between two operations.
func (p *pace) scaled(interval time.Duration) time.Duration {
	if p.options.RateFactor == nil {
		return interval
	}
	return time.Duration(float64(interval) / *p.options.RateFactor)
}

// interval returns the mean time between two operations.
func (p *pace) interval() time.Duration {
	usual := time.Duration(float64(time.Second) / p.options.Rate)
	full := time.Duration(float64(time.Second) / max(p.options.Rate, p.options.FullRate))
	switch {
	case p.burst:
		return full / burstFactor
	case p.lull && !p.light:
		return usual * lullFactor
	case p.focus != "":
		return full
	}
	return usual
}

// Ask implements Generator.
func (p *pace) Ask(nodes []string) { p.slots.setNodes(nodes) }

// UnusedProcess returns a process number that is higher than all those used so far.
func (p *pace) UnusedProcess() int {
	if p.others != nil {
		return max(p.slots.unused(), p.others.unused())
	}
	return p.slots.unused()
}
