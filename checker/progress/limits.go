package progress

import (
	"slices"
	"time"

	"coup/checker/doubt"
	"coup/checker/excuses"
	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/checker/requests"
	"coup/history"
)

// A limit is a row of the table of obligations. It says how long some of them may stay open.
type limit struct {
	of      []*requests.Streak
	time    time.Duration
	clock   clock
	excuses []excuses.Duty                   // an excuse from one of these duties stops the clock
	enough  func(*requests.Streak) bool      // whether the tries prove anything; nil if they always do
	because string                           // a clause on why the work was due
	doubt   func(*requests.Streak) misgiving // nil if the system is to blame for any that is overdue
}

// A misgiving makes an overdue obligation inconclusive. The zero value does not.
type misgiving struct {
	id  string // of a rule in package doubt
	why string // a sentence
}

// A clock measures for how long an obligation has been open.
type clock int

const (
	// awake starts again at the first try after each excuse, and stops while the machine is stalled.
	awake clock = iota
	// wall is like awake, but runs during stalls. The report then puts the outage in doubt.
	wall
	// total adds up all time between refusals, without stalls and long pauses.
	total
	// expired is for obligations whose time is up.
	expired
)

const (
	healthyQuorum = "a quorum was healthy"
	noFault       = "no fault was active"
	otherRequests = "other requests did"
	otherNodes    = "other nodes served"
)

var (
	withQuorum = []excuses.Duty{excuses.Serve}
	// withoutFault holds the duties whose excuses together cover all faults and recoveries.
	withoutFault = []excuses.Duty{excuses.Serve, excuses.RespondInTime}
	inFailover   = []excuses.Duty{excuses.FailOver}
)

// limits returns the table, with the widest obligations first. before is the work before the first fault.
func (a *availability) limits(before *Work, last lastPhase) []limit {
	gap := a.options.MaxGap
	failover := max(a.options.Failover, minStall)
	declared := "the failover limit is " + a.options.Failover.String()
	undisturbed := noFault + " and " + declared
	var blocked, writes []*requests.Streak
	if a.options.Failover > 0 {
		blocked = a.blockedClients()
		writes = a.writeOutages()
	}
	kinds := a.refusedKinds()
	stuck := a.stuckObjects()
	shares, lastShares := a.unprobedShares()
	interrupted, stopped := a.nodeOutages(before, last.lacks)
	return []limit{
		{a.clusterOutages(), gap, wall, withQuorum, nil, healthyQuorum, nil},
		{a.typeOutages(), gap, wall, withQuorum, tried(minSample), healthyQuorum, nil},
		{last.failed, 0, expired, nil, nil, "all faults were healed", last.doubt},
		{stopped, max(minRefusal, a.options.maxWait()), total, withQuorum, a.missedMany, otherNodes, a.doubtNode},
		{kinds, gap, total, withoutFault, nil, otherRequests, a.doubtKind},
		{blocked, failover, awake, withoutFault, nil, undisturbed, nil},
		{a.failovers(writes), failover, awake, inFailover, a.missedFailover, declared, a.doubtFailover},
		{refusedWrites(writes, failover), failover, awake, withoutFault, tried(minSample), undisturbed, nil},
		{interrupted, gap, total, withoutFault, tried(minSample), otherNodes, nil},
		{a.silences(), gap, total, withoutFault, nil, noFault, unproven(doubt.SilentNode)},
		{a.keysLostWithNode(), gap, total, withQuorum, tried(requests.MinTries), otherRequests, nil},
		{stuck, gap, total, withoutFault, nil, otherRequests, nil},
		{shares, gap, total, withoutFault, nil, noFault, doubtShare},
		{lastShares, minRefusal, total, withoutFault, nil, noFault, doubtShare},
		{a.owedAtTheEnd(kinds), 0, expired, nil, nil, otherRequests, unproven(doubt.RefusedKind)},
		{stuck, 0, expired, nil, isOpen, otherRequests, unproven(doubt.StuckObject)},
	}
}

func tried(times int) func(*requests.Streak) bool {
	return func(s *requests.Streak) bool { return len(s.Tries) >= times }
}

func isOpen(s *requests.Streak) bool { return !s.Ended }

// enforce reports the obligations that are overdue, and applies the excuses without which others would be.
func (a *availability) enforce(limits []limit) {
	for _, l := range limits {
		var found []overdue
		for _, s := range l.of {
			for _, part := range a.overdueParts(s, l) {
				if l.enough != nil && !l.enough(part) {
					continue
				}
				o := overdue{Streak: part, open: s.Span}
				if l.doubt != nil {
					o.misgiving = l.doubt(part)
				}
				found = append(found, o)
			}
		}
		a.reportOverdue(found, l)
	}
}

// overdueParts returns the parts of a streak that exceed the time of a limit.
func (a *availability) overdueParts(s *requests.Streak, l limit) []*requests.Streak {
	switch {
	case l.clock == expired:
	case s.Length() < l.time:
		return nil
	case l.clock != total:
		a.apply(a.excuses.Covering(s.Span, l.excuses...)...)
		parts := during([]*requests.Streak{s}, a.unexplained(s, l, a.excuses.Owed(s.Span, l.excuses...))...)
		return those(parts, func(part *requests.Streak) bool {
			return part.Length() >= l.time && (l.clock == wall || a.exceeds(part.Span, l.time))
		})
	case a.totalTime(s, l) <= l.time:
		return nil
	}
	return []*requests.Streak{s}
}

// totalTime reads the clock total. A streak without tries counts in full.
func (a *availability) totalTime(s *requests.Streak, l limit) (sum time.Duration) {
	series := []*requests.Streak{s}
	if len(s.Tries) > 0 {
		series = s.Refusals(a.options.MaxGap / 2)
	}
	node := s.Node
	if s.Width == requests.Narrow { // the node served other requests, so it needs no excuse of its own
		node = ""
	}
	for _, part := range series {
		for _, owed := range a.unexplained(s, l, a.excuses.OwedBy(node, part.Span, l.excuses...)) {
			sum += owed.Length() - a.evidence.Stalled(owed)
		}
	}
	return sum
}

// unexplained removes the failures of earlier rows from the time in which an obligation was owed. Nothing explains an
// outage of the whole cluster, and a doubt explains only what a stall would otherwise make overdue too.
func (a *availability) unexplained(s *requests.Streak, l limit, owed []record.Span) []record.Span {
	for _, r := range a.reported {
		if s.Kind != wholeCluster && (!r.doubted || l.clock == wall) {
			owed = excuses.Without(owed, r.Span)
		}
	}
	return owed
}

var wholeCluster = requests.Kind{Width: requests.AllTypes}

// those returns the streaks that satisfy a condition.
func those(all []*requests.Streak, fits func(*requests.Streak) bool) []*requests.Streak {
	return slices.DeleteFunc(slices.Clone(all), func(s *requests.Streak) bool { return !fits(s) })
}

// during returns the parts of streaks that lie within some spans.
func during(all []*requests.Streak, spans ...record.Span) (parts []*requests.Streak) {
	for _, s := range all {
		for _, span := range spans {
			if part := s.During(span); part != nil {
				parts = append(parts, part)
			}
		}
	}
	return parts
}

// typeOf returns the operation type of a streak, or hist.AnyKind if it has several.
func typeOf(s *requests.Streak) history.F {
	if s.Operation == history.Txn && !s.Changes {
		return hist.ReadOnly
	}
	return s.Operation
}
