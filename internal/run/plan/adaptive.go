package plan

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"coup/cluster"
	"coup/internal/run/runner"
	"coup/internal/run/schedule"
	"coup/nemesis"
	"coup/systems"
)

var errLeases = errors.New("could break the leases of this workload in a correct system: name it in --faults to inject it")

// The length of an adaptive run of a system with a slow failover, in failovers: enough for several episodes, and for
// several attempts at the required faults.
const (
	durationFailovers = 15
	overtimeFailovers = 5
)

// supervisedDuration is the length of an adaptive run in which every restart takes many seconds.
const supervisedDuration = 5 * time.Minute

// adapt selects the adaptive schedule. The run must test the named faults and one that forces a failover. Unless it
// is shorter than the default, it must also test the essentials. The other faults are injected as time allows.
func (p *Plan) adapt(r Request) error {
	if err := schedule.CheckStrategies(systems.Strategies(r.System), systems.Faults(r.System)); err != nil {
		return &systems.OptionError{Option: "system", Problem: err.Error()}
	}
	o, failover := &p.Options, r.System.Traits().Failover
	p.skip(r.Selection, func(f nemesis.Fault) error {
		if f.Class == nemesis.ClassClock && o.ReliesOnLeases() {
			return errLeases
		}
		return nil
	})
	p.Possible = p.Faults
	o.Adaptive = true
	o.Required = schedule.Required(p.Faults, func(f nemesis.Fault) bool {
		return r.Selection.Requires(f) || slices.Contains(nemesis.Names(r.IfPossible), f.Name)
	})
	o.Bursts = !r.Chosen.Rate && r.System.Traits().Endpoints() == nil // others may be using the same servers
	o.EssentialsFrom = max(cmp.Or(r.DefaultDuration, runner.Defaults().Duration), durationFailovers*failover)
	o.MayBlock = nil
	for _, f := range p.Faults {
		if f.Stalls && !r.Selection.Named(f) && !r.System.Traits().SurvivesDiskStall {
			o.MayBlock = append(o.MayBlock, f.Name)
		}
	}
	if !r.Chosen.Duration {
		if s := r.Selection.Script(); s != nil {
			o.Duration = max(o.Duration, o.WarmUp+s.Length())
		}
		o.Duration = max(o.Duration, durationFailovers*failover)
		if _, slow := r.Cluster.(cluster.Supervised); slow {
			o.Duration = max(o.Duration, supervisedDuration)
		}
	}
	o.Overtime = max(o.Duration, time.Minute+overtimeFailovers*failover)
	return nil
}
