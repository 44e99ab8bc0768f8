package runner

import (
	"errors"
	"slices"
	"time"

	"coup/checker"
	"coup/nemesis"
)

var errLeases = errors.New("could break the leases of this workload in a correct system: name it in --faults to inject it")

// Adapt selects the adaptive schedule, and returns the faults that it chooses from and those that it omits. The run
// must test the named faults and one that forces a failover; the others are injected as time allows. Unless the user
// chose a duration, a system with a slow failover gets a longer run.
func (o *Options) Adapt(faults []nemesis.Fault, named func(nemesis.Fault) bool, failover time.Duration,
	durationChosen bool) (pool []nemesis.Fault, omitted []nemesis.LeftOut) {
	leases := o.leaseReads() > 0 || slices.Contains([]string{"lock", "ephemeral"}, o.Workload)
	o.Adaptive, o.Required = true, nil
	for _, f := range faults {
		switch {
		case named(f):
			o.Required = append(o.Required, f.Name)
		case o.Excludes(f) != nil:
			omitted = append(omitted, nemesis.LeftOut{Fault: f, Reason: o.Excludes(f)})
			continue
		case leases && f.Class == nemesis.ClassClock:
			omitted = append(omitted, nemesis.LeftOut{Fault: f, Reason: errLeases})
			continue
		}
		pool = append(pool, f)
	}
	names := nemesis.Names(pool)
	for _, name := range slices.Concat([]string{"kill-leader", "isolate-leader", "kill-all"}, names) {
		if slices.Contains(names, name) {
			o.Required = slices.Insert(nemesis.Without(o.Required, name), 0, name)
			break
		}
	}
	if !durationChosen {
		o.Duration = max(o.Duration, 15*failover)
	}
	o.Overtime = max(o.Duration, time.Minute+5*failover)
	return pool, omitted
}

// optional marks the plans of the faults that an adaptive run does not have to inject.
func (o Options) optional(plans []checker.Plan) []checker.Plan {
	for i := range plans {
		switch p := &plans[i]; {
		case !o.Adaptive:
		case o.Schedule == nil && slices.Contains(o.Required, p.Fault):
			p.Count = 1
		default:
			p.Optional = true
		}
	}
	return plans
}
