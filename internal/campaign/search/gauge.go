package search

import (
	"fmt"
	"strings"
	"sync"
	"time"

	"coup/internal/machine"
)

// A RoomFunc returns what the machine has had to spare in the latest period, given how much the clusters were stalled.
type RoomFunc func(period time.Duration, stalled float64) Room

// ThisMachine returns the room that this process has if nothing else runs.
func ThisMachine() Room {
	return Room{CPUs: machine.CPUs(), Idle: machine.CPUs(), Memory: machine.AvailableMemory()}
}

const (
	sampleEvery = 250 * time.Millisecond
	// keptSamples covers the longest period that a search asks for.
	keptSamples = int(settleTime / sampleEvery)
)

// A Gauge records how idle the machine is.
type Gauge struct {
	closed chan struct{}

	mu    sync.Mutex
	meter *machine.Meter
	at    time.Time
	past  []idleSample // newest last
}

type idleSample struct {
	length time.Duration
	cpus   float64
}

// NewGauge starts a Gauge, which the caller must close.
func NewGauge() *Gauge {
	g := &Gauge{closed: make(chan struct{}), meter: machine.NewMeter(), at: time.Now()}
	every := sampleEvery
	if machine.CPUs() < 1 { // no further cluster fits, and under a quota each sample reads all processes
		every = settleTime
	}
	go func() {
		for tick := time.Tick(every); ; {
			select {
			case <-g.closed:
				return
			case <-tick:
				g.mu.Lock()
				g.sample()
				g.mu.Unlock()
			}
		}
	}()
	return g
}

func (g *Gauge) sample() {
	if now := time.Now(); now.Sub(g.at) >= sampleEvery/10 { // the meter is too coarse for less
		g.past, g.at = append(g.past[max(0, len(g.past)-keptSamples):], idleSample{now.Sub(g.at), g.meter.Idle()}), now
	}
}

// Room is a RoomFunc.
func (g *Gauge) Room(period time.Duration, stalled float64) Room {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.sample()
	var covered time.Duration
	var idle float64
	for i := len(g.past) - 1; i >= 0 && covered < period; i-- {
		covered, idle = covered+g.past[i].length, idle+g.past[i].cpus*g.past[i].length.Seconds()
	}
	r := ThisMachine()
	r.Idle, r.Stalled = idle/max(covered, sampleEvery).Seconds(), stalled
	return r
}

// Close ends the Gauge.
func (g *Gauge) Close() { close(g.closed) }

// The signs of an overloaded machine.
const (
	busyFrom    = 0.95 // of the time of all CPUs
	stalledFrom = 0.05 // of the time of a cluster
	lowMemory   = 100 << 20
	// shortestWatch keeps the start of the clusters, which is always busy, from counting as an overload.
	shortestWatch = 10 * time.Second
)

// A load sums up the room that a search has had.
type load struct {
	seconds, busy float64 // busy is how many of those seconds the CPUs were
	stalled       float64 // the largest share of a cluster's time
	lowMemory     bool
}

// add takes in the room of one second.
func (l *load) add(r Room) {
	if r.Memory > 0 { // otherwise the idle time is unknown too
		l.seconds, l.busy, l.lowMemory = l.seconds+1, l.busy+1-r.Idle/r.CPUs, l.lowMemory || r.Memory < lowMemory
	}
}

func (l load) warnings() []string {
	var signs []string
	if l.seconds >= shortestWatch.Seconds() && l.busy >= busyFrom*l.seconds {
		signs = append(signs, fmt.Sprintf("its CPUs were %.0f%% busy", 100*l.busy/l.seconds))
	}
	if l.stalled >= stalledFrom {
		signs = append(signs, fmt.Sprintf("a cluster was stalled for %.0f%% of its time", 100*l.stalled))
	}
	if l.lowMemory {
		signs = append(signs, "it almost ran out of memory")
	}
	if signs == nil {
		return nil
	}
	return []string{"The machine was overloaded: " + strings.Join(signs, ", and ") + ". Each cluster then has time " +
		"for fewer faults, and may be slow to recover. Use fewer --workers."}
}
