package proof

import (
	"slices"

	"coup/cluster"
	"coup/nemesis"
)

// probed checks that the probed links include the fault's links. A link to a node that has left the cluster cannot be
// probed.
func (v *verifier) probed(all []cluster.Link) {
	present := map[string]bool{}
	for _, l := range all {
		present[l.From], present[l.To] = true, true
	}
	reached := false
	for _, l := range v.Links {
		found := slices.Contains(all, l)
		reached = reached || found
		if present[l.From] && present[l.To] && !found {
			v.missing("no datagram was sent over %s", l)
			return
		}
	}
	if len(all) > 0 && len(v.Links) > 0 && !reached && !v.unreachable() {
		v.missing("no datagram was sent over %s, nor over any other affected link", v.Links[0])
	}
}

// unreachable reports whether every link of the fault involves a node that has left the cluster, so that none can be
// probed.
func (v *verifier) unreachable() bool {
	return len(v.run.Members) > 0 && !slices.ContainsFunc(v.Links, func(l cluster.Link) bool {
		from, fromLeft := v.left[l.From]
		to, toLeft := v.left[l.To]
		return !(fromLeft && from <= v.End || toLeft && to <= v.End)
	})
}

func (v *verifier) probes() {
	var all []cluster.Link
	for _, p := range v.Probes {
		if p.Sent > 0 {
			all = append(all, p.Link)
		}
	}
	v.probed(all)
}

// linksCut checks a partition against its probes: no datagram may cross a cut link, and most must cross every other
// link.
func (v *verifier) linksCut() {
	if v.Degradation != nil || len(v.Links)+len(v.Probes) == 0 {
		return
	}
	v.probes()
	for _, p := range v.Probes {
		switch cut := slices.Contains(v.Links, p.Link); {
		case cut && p.Received > 0:
			v.contradict("%s is recorded as blocked, but %d of %d datagrams passed", p.Link, p.Received, p.Sent)
			return
		case !cut && 2*p.Received <= p.Sent:
			v.contradict("%s is not recorded as blocked, but %d of %d datagrams passed", p.Link, p.Received, p.Sent)
			return
		}
	}
	if f := v.fault(); f.Affects == nemesis.SomeTargets && f.Class != nemesis.ClassMembership {
		return
	}
	for _, target := range v.Targets {
		if !slices.ContainsFunc(v.Links, func(l cluster.Link) bool { return l.From == target || l.To == target }) {
			v.contradict("it targets %s, but no link of that node was blocked", target)
		}
	}
}

// linksRestored checks that most probe datagrams crossed each healed link.
func (v *verifier) linksRestored() {
	if v.Degradation != nil {
		return
	}
	v.probes()
	for _, p := range v.Probes {
		if 2*p.Received <= p.Sent {
			v.contradict("%s is recorded as healed, but %d of %d datagrams passed", p.Link, p.Received, p.Sent)
			return
		}
	}
}

// measured checks each measurement of a degraded link with the given predicate. as names the claimed state in messages.
func (v *verifier) measured(holds func(cluster.Degradation, cluster.Measurement) bool, as string) {
	if v.Degradation == nil {
		return
	}
	var all []cluster.Link
	for _, m := range v.Measurements {
		all = append(all, m.Link)
		if !holds(*v.Degradation, m) {
			v.contradict("%s is recorded as %s (%s), but %d of %d datagrams passed, %d twice, %d late, after %v", m.Link,
				as, v.Degradation.Kind,
				m.Received, m.Sent, m.Twice, m.Late, m.Delay)
			return
		}
	}
	v.probed(all)
}

// hits returns how many datagrams a degradation affected. any is false for kinds that do not act on a fraction of the
// datagrams.
func hits(d cluster.Degradation, m cluster.Measurement) (n int, any bool) {
	switch d.Kind {
	case cluster.Loss, cluster.Corrupt:
		return m.Sent - m.Received, true
	case cluster.Duplicate:
		return m.Twice, true
	case cluster.Reorder:
		return m.Late, true
	}
	return 0, false
}

// isDegraded reports whether a link shows roughly the configured degradation. A link that shows none of it fails.
func isDegraded(d cluster.Degradation, m cluster.Measurement) bool {
	if n, any := hits(d, m); any {
		return n > 0 && 4*float64(n) >= d.Share*float64(m.Sent)
	}
	switch d.Kind {
	case cluster.Limit:
		return m.Received < m.Sent
	case cluster.Delay:
		return 2*m.Delay > d.Delay
	case cluster.Silence:
		return m.Standing == cluster.Silent && m.Fresh == cluster.Refused
	case cluster.Refuse:
		return m.Standing == cluster.Carries && m.Fresh == cluster.Refused
	}
	return true
}

// isRestored reports whether a degradation has almost or completely disappeared from a link.
func isRestored(d cluster.Degradation, m cluster.Measurement) bool {
	if n, any := hits(d, m); any {
		return m.Received > 0 && 3*float64(n) <= d.Share*float64(m.Sent)
	}
	switch d.Kind {
	case cluster.Limit:
		return float64(m.Received) > cluster.Passes(d.Rate, m.Took) || 5*(m.Sent-m.Received) <= m.Sent && m.Received > 0
	case cluster.Delay:
		return m.Received > 0 && 2*m.Delay <= d.Delay
	case cluster.Silence, cluster.Refuse:
		return m.Fresh == cluster.Carries
	}
	return true
}
