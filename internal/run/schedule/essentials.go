package schedule

import (
	"fmt"
	"slices"

	"coup/nemesis"
	"coup/nemesis/reconfig"
)

// An essential is a kind of fault that every adaptive run tests before all others. The first essential, a leader kill,
// is not listed here, because even the shortest run requires it; see Required.
type essential struct {
	what   string   // for the verdict
	faults []string // any of these tests it; the first that the run has is injected for it
	held   bool     // clients must work through the fault
}

var allEssentials = []essential{
	{"a partition of the leader", []string{"isolate-leader"}, true},
	{"a partition of the leader from the control plane", []string{"isolate-pod"}, true},
	{"a power loss", []string{"kill-all-syncing", "kill-all", "kill-all-stalled"}, false},
	{"a concurrent reconfiguration", []string{reconfig.ConcurrentReconfig}, false},
}

// fault returns the fault that is injected for an essential, or "" if the run has none.
func (e essential) fault(faults map[string]nemesis.Fault) string {
	for _, name := range e.faults {
		if f, ok := faults[name]; ok && !f.Custom {
			return name
		}
	}
	return ""
}

// Essentials returns the faults that an adaptive run injects right after the required ones, in that order.
func (s Spec) Essentials() (names []string) {
	for _, e := range allEssentials {
		if name := e.fault(s.ByName()); name != "" && !s.Continues {
			names = append(names, name)
		}
	}
	return names
}

// RequiresEssentials reports whether the run is inconclusive unless it has tested its essentials.
func (s Spec) RequiresEssentials() bool {
	return s.EssentialsFrom > 0 && s.Duration >= s.EssentialsFrom
}

// MustTest returns the required faults, followed by one for each required essential that none of them tests.
func (s Spec) MustTest() []string {
	if !s.RequiresEssentials() {
		return s.Required
	}
	names := slices.Clone(s.Required)
	open := newDuties(s)
	for _, name := range names {
		open.tested(name, true)
	}
	for _, d := range open {
		names = append(names, d.fault)
	}
	return names
}

// A duty is an essential that a run has not tested yet.
type duty struct {
	essential
	fault string
	tries int
	why   string // why the latest attempt did not count
}

// duties holds them in the order of their next attempts.
type duties []*duty

func newDuties(spec Spec) (all duties) {
	own := spec.Share.Of(spec.Essentials())
	for _, e := range allEssentials {
		if name := e.fault(spec.ByName()); slices.Contains(own, name) {
			all = append(all, &duty{essential: e, fault: name, why: "the run ended before its turn"})
		}
	}
	return all
}

// open returns the first duty that is worth another attempt, or nil.
func (all duties) open() *duty {
	if i := slices.IndexFunc(all, func(d *duty) bool { return d.tries < maxEssentialTries }); i >= 0 {
		return all[i]
	}
	return nil
}

// attempt counts an attempt, and lets the other duties go before the next one.
func (all *duties) attempt(d *duty) {
	d.tries++
	*all = append(slices.DeleteFunc(*all, func(other *duty) bool { return other == d }), d)
}

// missed records why an injection of a fault does not count.
func (all duties) missed(fault, why string) {
	for _, d := range all {
		if d.fault == fault {
			d.why = why
		}
	}
}

// tested removes the duties that a proven injection fulfills, whichever episode it belonged to.
func (all *duties) tested(fault string, held bool) {
	*all = slices.DeleteFunc(*all, func(d *duty) bool { return slices.Contains(d.faults, fault) && (held || !d.held) })
}

// gaps returns why a run that requires its essentials cannot pass.
func (all duties) gaps() (gaps []string) {
	for _, d := range all {
		name := d.fault
		gaps = append(gaps, fmt.Sprintf("A run of this length must test %s, but %s was not proven: %s. Use a longer "+
			"--overtime, or leave it out with --faults default,-%s.", d.what, name, d.why, name))
	}
	return gaps
}
