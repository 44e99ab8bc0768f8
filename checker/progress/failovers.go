package progress

import (
	"slices"
	"time"

	"coup/checker/doubt"
	"coup/checker/excuses"
	"coup/checker/record"
	"coup/checker/requests"
)

// writeOutages returns the gaps between writes that a declared failover time limits. Reads do not end one, because
// readers and a demoted primary go on serving them.
func (a *availability) writeOutages() (all []*requests.Streak) {
	if a.options.Troubled {
		return nil
	}
	load := record.LoadPhase(a.evidence)
	for _, s := range a.ledger.Outages(requests.OneAccess) {
		if !s.Changes || s.Node != "" || s.From <= load.From || s.From >= load.To {
			continue
		}
		outage := *s
		outage.To = min(s.To, load.To)
		for _, try := range s.Tries { // after the workload, it lasts until the last write that was sent in vain
			if try.Refused {
				outage.To = max(outage.To, try.At)
			}
		}
		all = append(all, &outage)
	}
	return all
}

// refusedWrites returns the long series of refusals in some write outages.
func refusedWrites(outages []*requests.Streak, maxPause time.Duration) (series []*requests.Streak) {
	for _, s := range outages {
		series = append(series, s.Refusals(maxPause)...)
	}
	return those(series, tried(minSample))
}

// failovers returns the write outages that may have needed only a failover, without the tries that found a lock held.
func (a *availability) failovers(outages []*requests.Streak) (all []*requests.Streak) {
	for _, s := range outages {
		if len(a.evidence.Endpoints) == 0 && len(a.causesOf(s)) == 0 {
			continue
		}
		outage := *s
		outage.Tries = slices.DeleteFunc(slices.Clone(s.Tries), func(t requests.Try) bool { return t.Declined && !t.Refused })
		all = append(all, &outage)
	}
	return those(all, tried(1))
}

// causesOf returns the faults since the last success before an outage that need only a failover.
func (a *availability) causesOf(s *requests.Streak) []record.Fault {
	active := record.ActiveDuring(a.evidence.Faults, record.Span{From: s.Succeeded - excuses.ResumeTime, To: s.To})
	return slices.DeleteFunc(active, func(f record.Fault) bool { return !a.excuses.NeedsOnlyFailover(f) })
}

// missedFailover reports whether the tries show that a failover was late. At a low rate, a few writes may just have
// gone to replicas, unless one of them had to wait.
func (a *availability) missedFailover(s *requests.Streak) bool {
	if a.doubtFailover(s).id == "" {
		return len(s.Tries) >= minSample ||
			slices.ContainsFunc(s.Tries, func(t requests.Try) bool { return t.Took >= minStall/2 })
	}
	causes := a.causesOf(s)
	return len(causes) > 0 && a.lateRefusals(s, causes[len(causes)-1]) >= minSample
}

// doubtFailover doubts an outage after one of coup's own faults, since the nodes that it spared may have been behind.
func (a *availability) doubtFailover(s *requests.Streak) misgiving {
	causes := a.causesOf(s)
	if len(a.evidence.Endpoints) > 0 || slices.ContainsFunc(causes, func(f record.Fault) bool { return f.Scripted }) {
		return misgiving{}
	}
	m := misgiving{id: doubt.SlowFailover}
	if len(causes) > 0 {
		m.why = causes[len(causes)-1].Title() + " left a quorum. If the system may need longer, raise the limit."
	}
	return m
}

// lateRefusals counts the writes that the nodes that a fault had spared still refused after the failover time. Clients
// that wait for a halted node lengthen an outage, so its length alone proves nothing.
func (a *availability) lateRefusals(s *requests.Streak, f record.Fault) (count int) {
	due := max(s.From, f.From) + a.options.Failover + excuses.ResumeTime + a.evidence.Stalled(s.Span)
	for _, try := range s.Tries {
		if try.At > due && try.Refused && !slices.Contains(f.Down, try.Node) {
			count++
		}
	}
	return count
}
