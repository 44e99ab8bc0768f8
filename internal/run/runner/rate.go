package runner

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"time"

	"coup/checker/model"
	"coup/checker/record"
	"coup/history"
	"coup/workload"
)

const (
	// One measurement of the load takes at least rateSamples responses and rateTime.
	rateSamples = 20
	rateTime    = 500 * time.Millisecond
	// saturation is the share of the clients' time beyond which their requests queue up at the nodes.
	saturation = 0.8
	// headroom is the share of a saturated cluster's throughput that the run then asks for.
	headroom = 0.6
	minRate  = 5
)

// A rateFinder lowers the rate during the warm-up until the cluster sustains it.
type rateFinder struct {
	nopTracker
	rate    float64
	clients int
	lower   func(rate, served float64)

	settled   int // responses since the first success or the latest change; each client's first does not count
	since     time.Duration
	latencies []time.Duration
	served    int
}

func (f *rateFinder) completed(_ workload.Op, done *history.Op) {
	if f.settled == 0 && done.Outcome != history.OK {
		return
	}
	if f.settled++; f.settled <= f.clients {
		f.since = done.Return
		return
	}
	if done.Outcome != history.Info {
		f.served++
	}
	if done.Outcome != history.Fail { // a refusal costs little
		f.latencies = append(f.latencies, done.Return-done.Invoke)
	}
	elapsed := done.Return - f.since
	if len(f.latencies) < rateSamples || elapsed < rateTime {
		return
	}
	slices.Sort(f.latencies)
	busy := f.latencies[len(f.latencies)/2].Seconds() * f.rate / float64(f.clients)
	served := float64(f.served) / elapsed.Seconds()
	rate := max(minRate, math.Round(headroom*served))
	if busy > saturation && served < saturation*f.rate && rate < f.rate {
		f.rate, f.settled = rate, 1
		f.lower(rate, served)
	}
	f.since, f.latencies, f.served = done.Return, nil, 0
}

// findRate makes the warm-up look for a rate that the cluster sustains, if the user has chosen none. The later runs on
// a cluster keep that rate, or a decline would become the norm. Leases need their renewals at any cost.
func (l *loop) findRate() (stop func()) {
	o := l.options
	if _, real := l.world.(*realtime); !o.FindsRate || !real || model.PropertiesOf(o.Model()).Leases {
		return func() {}
	}
	return l.track(&rateFinder{rate: o.Rate, clients: o.Concurrency, lower: func(rate, served float64) {
		l.observer.Note(l.world.Now(), fmt.Sprintf("the cluster served only %.0f of %.0f operations a second, so the "+
			"rate is now %.0f (see --rate)", served, l.options.Rate, rate))
		l.options.Rate, l.rateFactor = rate, rate/o.Rate
	}})
}

// recordLoad stores what the warm-up has changed about the load, for the verdict and for replays.
func (r *running) recordLoad(used Options) {
	var stored Options
	slower, smaller := used.Rate != r.Options.Rate, used.SmallColdValues != r.Options.SmallColdValues
	if !slower && !smaller || json.Unmarshal(r.info.Options, &stored) != nil {
		return
	}
	if slower {
		record.Warn(&r.info.Scope, fmt.Sprintf("The cluster did not sustain %.0f operations a second, so coup sent %.0f. "+
			"To choose the load, set --rate.", r.Options.Rate, used.Rate))
		stored.Rate, stored.FindsRate = used.Rate, false
	}
	if smaller {
		record.Warn(&r.info.Scope, "The run had less than one CPU, so coup kept the snapshots small.")
		stored.SmallColdValues = true
	}
	if options, err := json.Marshal(stored); err == nil {
		r.info.Options = options
	}
}
