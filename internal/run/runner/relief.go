package runner

import (
	"fmt"
	"time"

	"coup/checker/model"
	"coup/checker/record"
	"coup/internal/format"
	"coup/internal/machine"
)

const (
	// reliefPeriod is how long the machine is watched before the load changes again.
	reliefPeriod = 2 * time.Second
	// The load falls once coup or a node has lost overloadedFrom of its time in overloadedPeriods periods in a row, and
	// rises after a period in which they have lost less than relievedBelow. A restart of containers takes one period.
	overloadedFrom    = 1.0 / 3
	overloadedPeriods = 2
	relievedBelow     = 0.1
	// reliefStep is the factor of each change, and leastRelievedRate leaves enough operations for the proofs.
	reliefStep        = 3
	leastRelievedRate = 25
	// notableRelief is the share of the workload that must have had a lower load for the verdict to say so.
	notableRelief = 0.1
)

// A machineSample holds the totals of the time that coup and the nodes have waited for a CPU.
type machineSample struct{ at, stalled, starved time.Duration }

// A relief lowers the load while the machine lacks the CPU time for it. The nodes would otherwise miss their own
// timeouts, and coup its limits, so that the run could have no verdict. A system that is slow on an idle machine gets
// no relief.
type relief struct {
	nopTracker
	sample func() machineSample
	scale  func(by float64) // multiplies the rate
	full   float64          // the rate without relief

	rate, least    float64
	previous       machineSample
	overloaded     int           // periods in a row
	total, lowered time.Duration // all periods, and those with less than the full rate
}

func newRelief(rate float64, sample func() machineSample, scale func(by float64)) *relief {
	return &relief{sample: sample, scale: scale, full: rate, rate: rate, least: rate, previous: sample()}
}

func (r *relief) observed([]record.Observation) {
	now := r.sample()
	period := now.at - r.previous.at
	if period < reliefPeriod {
		return
	}
	lost := max(now.stalled-r.previous.stalled, now.starved-r.previous.starved).Seconds() / period.Seconds()
	r.previous = now
	r.total += period
	if r.active() {
		r.lowered += period
	}
	r.overloaded++
	if lost < overloadedFrom {
		r.overloaded = 0
	}
	switch {
	case r.overloaded >= overloadedPeriods:
		r.set(max(r.rate/reliefStep, leastRelievedRate))
	case lost < relievedBelow:
		r.set(r.rate * reliefStep)
	}
}

func (r *relief) set(rate float64) {
	rate = min(rate, r.full)
	r.scale(rate / r.rate)
	r.rate = rate
	r.least = min(r.least, rate)
}

// warnings returns a sentence if the load was lower for long. r may be nil.
func (r *relief) warnings() []string {
	if r == nil || r.lowered.Seconds() <= notableRelief*r.total.Seconds() {
		return nil
	}
	return []string{fmt.Sprintf("The machine lacked CPU time, so for %s coup sent as few as %.0f of %.0f operations a "+
		"second.", format.Short(r.lowered.Round(time.Second)), r.least, r.full)}
}

// active reports whether the load is lower now. r may be nil.
func (r *relief) active() bool { return r != nil && r.rate < r.full }

// relieveMachine starts the relief, if the run may change its rate and has not done so. The windows of a soak are
// compared with each other, and leases need their renewals at any cost.
func (l *loop) relieveMachine() {
	o := l.options
	_, real := l.world.(*realtime)
	if !real || l.relief != nil || !o.Bursts || l.earlier != nil || model.PropertiesOf(o.Model()).Leases {
		return
	}
	sample := func() machineSample { return machineSample{l.world.Now(), l.stalled(), l.starvation.total()} }
	l.relief = newRelief(o.Rate, sample, func(by float64) { l.rateFactor *= by })
	l.track(l.relief)
}

// relieveSmallMachine begins the warm-up at the least rate if the run has less than a CPU, and no other way to find its
// rate. Each request that an overloaded cluster refuses would have to be repeated before the first fault. It also keeps
// the snapshots small, since they would take the CPU at any rate.
func (l *loop) relieveSmallMachine() {
	if l.options.FindsRate || l.options.Environment == simulatedEnvironment || machine.CPUs() >= 1 {
		return
	}
	if l.relieveMachine(); l.relief != nil {
		l.relief.set(leastRelievedRate)
		l.options.SmallColdValues = true
	}
}
