package proof

import (
	"slices"

	"coup/cluster"
)

// probed checks that the probed links include the fault's links. A link to a node that has left the cluster cannot be
// probed.
func (j *judge) probed(all []cluster.Link) {
	present := map[string]bool{}
	for _, l := range all {
		present[l.From], present[l.To] = true, true
	}
	reached := false
	for _, l := range j.Links {
		found := slices.Contains(all, l)
		reached = reached || found
		if present[l.From] && present[l.To] && !found {
			j.lack("no datagram was sent over %s", l)
			return
		}
	}
	if len(all) > 0 && len(j.Links) > 0 && !reached && !j.unreachable() {
		j.lack("no datagram was sent over %s, nor over any other affected link", j.Links[0])
	}
}

// unreachable reports whether every link of the fault involves a node that has left the cluster, so that none can be
// probed.
func (j *judge) unreachable() bool {
	return len(j.run.Members) > 0 && !slices.ContainsFunc(j.Links, func(l cluster.Link) bool {
		from, fromLeft := j.left[l.From]
		to, toLeft := j.left[l.To]
		return !(fromLeft && from <= j.End || toLeft && to <= j.End)
	})
}

func (j *judge) probes() {
	var all []cluster.Link
	for _, p := range j.Probes {
		if p.Sent > 0 {
			all = append(all, p.Link)
		}
	}
	j.probed(all)
}

// cuts checks a partition against its probes: no datagram may cross a cut link, and most must cross every other link.
func (j *judge) cuts() {
	if j.Degradation != nil || len(j.Links)+len(j.Probes) == 0 {
		return
	}
	j.probes()
	for _, p := range j.Probes {
		switch cut := slices.Contains(j.Links, p.Link); {
		case cut && p.Received > 0:
			j.contradict("%s is recorded as blocked, but %d of %d datagrams passed", p.Link, p.Received, p.Sent)
			return
		case !cut && 2*p.Received <= p.Sent:
			j.contradict("%s is not recorded as blocked, but %d of %d datagrams passed", p.Link, p.Received, p.Sent)
			return
		}
	}
	if slices.Contains([]string{"bridge", "crash-bridge", "amnesia"}, j.name()) { // some of their targets keep all links
		return
	}
	for _, target := range j.Targets {
		if !slices.ContainsFunc(j.Links, func(l cluster.Link) bool { return l.From == target || l.To == target }) {
			j.contradict("it targets %s, but no link of that node was blocked", target)
		}
	}
}

// carry checks that most probe datagrams crossed each healed link.
func (j *judge) carry() {
	if j.Degradation != nil {
		return
	}
	j.probes()
	for _, p := range j.Probes {
		if 2*p.Received <= p.Sent {
			j.contradict("%s is recorded as healed, but %d of %d datagrams passed", p.Link, p.Received, p.Sent)
			return
		}
	}
}

// measured checks each measurement of a degraded link with the given predicate. as names the claimed state in messages.
func (j *judge) measured(judge func(cluster.Degradation, cluster.Measurement) bool, as string) {
	if j.Degradation == nil {
		return
	}
	var all []cluster.Link
	for _, m := range j.Measurements {
		all = append(all, m.Link)
		if !judge(*j.Degradation, m) {
			j.contradict("%s is recorded as %s (%s), but %d of %d datagrams passed, %d twice, %d late, after %v", m.Link,
				as, j.Degradation.Kind,
				m.Received, m.Sent, m.Twice, m.Late, m.Delay)
			return
		}
	}
	j.probed(all)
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

// suffers reports whether a link shows roughly the configured degradation. A link that shows none of it fails.
func suffers(d cluster.Degradation, m cluster.Measurement) bool {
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

// whole reports whether a degradation has almost or completely disappeared from a link.
func whole(d cluster.Degradation, m cluster.Measurement) bool {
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
