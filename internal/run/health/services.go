package health

import (
	"slices"
	"time"

	"coup/checker/progress"
	"coup/checker/requests"
	"coup/workload"
)

const (
	// suspiciousOutage is how long all reads or all changes must have failed to be a sign of trouble.
	suspiciousOutage = 2 * time.Second
	// servicePause is the time between two requests for a service that is still missing.
	servicePause = 250 * time.Millisecond
)

// unserved returns the reads or the changes that the cluster or a node owes. Reads come first, since a change that
// times out makes its key harder to check.
func (p *Probe) unserved(now time.Duration) (_ requests.Kind, found bool) {
	if p.waived[Serve] || p.check.Final {
		return requests.Kind{}, false
	}
	for _, changes := range []bool{false, true} {
		for _, node := range append([]string{""}, p.nodes...) {
			k := requests.Kind{Width: requests.OneAccess, Changes: changes, Node: node}
			if p.owes(k, now) && (node == "" || p.check.isServer(k)) {
				return k, true
			}
		}
	}
	return requests.Kind{}, false
}

// owes reports whether a kind has stopped, or has not resumed since the latest fault although the check requires that.
func (p *Probe) owes(k requests.Kind, now time.Duration) bool {
	invoked, since := p.ledger.LastSuccess(k)
	switch {
	case since == nil:
		return false
	case invoked < p.excuses.healed:
		return p.check.Recovered
	case invoked < p.excuses.until || len(p.excuses.exits) > 0 || len(p.excuses.faults) > 0:
		return false
	}
	refused := slices.DeleteFunc(slices.Clone(since.Tries), func(t requests.Try) bool { return !t.Refused })
	if len(refused) < requests.MinTries {
		return false
	}
	last := refused[len(refused)-1].At
	return last-refused[0].At >= suspiciousOutage && last >= now-progress.MaxGap/2
}

func (s Scope) isServer(k requests.Kind) bool {
	for f, nodes := range s.Servers {
		if progress.Changes(f) == k.Changes && slices.Contains(nodes, k.Node) {
			return true
		}
	}
	return false
}

// nextService returns the model of a request for a node that has yet to serve, if one is due.
func (p *Probe) nextService(now time.Duration) (workload.Op, bool) {
	owed, _ := p.unserved(now)
	like, known := p.samples[owed.Changes]
	if owed.Node == "" || !known || now < p.asked[owed]+servicePause {
		return like, false
	}
	p.asked[owed] = now
	like.Node = owed.Node
	return like, true
}
