package progress

import (
	"slices"
	"time"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
	"coup/internal/judge/duty"
	"coup/internal/judge/requests"
)

// A limit says how long some obligations of the ledger may stay open.
type limit struct {
	of      []*requests.Streak
	time    time.Duration
	clock   clock
	excuses []duty.Duty // an excuse from one of these duties stops the clock
	tries   int         // fewer prove nothing
	report  func(overdue []*requests.Streak)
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
)

// outageLimits returns the limits that hold whenever a quorum is healthy.
func (a *availability) outageLimits() []limit {
	serve := []duty.Duty{duty.Serve}
	return []limit{
		{a.clusterOutages(), a.options.MaxGap, wall, serve, 1, a.reportOutages},
		{a.typeOutages(), a.options.MaxGap, wall, serve, minSample, a.reportOutages},
	}
}

// withoutFault holds the duties whose excuses together cover all faults and recoveries.
var withoutFault = []duty.Duty{duty.Serve, duty.RespondInTime}

// narrowLimit returns the limit for single keys, classes of work, forms of statements and values.
func (a *availability) narrowLimit(of []*requests.Streak, report func([]*requests.Streak)) limit {
	return limit{of, a.options.MaxGap, total, withoutFault, requests.MinTries, report}
}

// blockedLimit returns the limit for the time that all clients may wait without a fault.
func (a *availability) blockedLimit() limit {
	return limit{a.blockedClients(), max(a.options.Failover, minStall), awake, withoutFault, 1, a.reportWithoutFault}
}

// partialLimits returns the limits that any wider failure would exceed too, widest first.
func (a *availability) partialLimits(before *Work, stuck []*requests.Streak) []limit {
	gap := a.options.MaxGap
	failover := max(a.options.Failover, minStall)
	writes := a.writeOutages()
	return []limit{
		{a.failovers(writes), failover, awake, []duty.Duty{duty.FailOver}, 1, a.reportFailovers},
		{refusals(writes, failover), failover, awake, withoutFault, minSample, a.reportWithoutFault},
		{a.nodeOutages(before), gap, total, withoutFault, minSample, a.reportNodeOutages},
		{a.silences(), gap, total, withoutFault, 0, a.reportSilences},
		{a.keysLostWithNode(), gap, total, []duty.Duty{duty.Serve}, requests.MinTries, a.reportStreaks},
		a.narrowLimit(stuck, a.reportStreaks),
	}
}

// enforce reports the obligations that are overdue, and applies the excuses without which others would be.
func (a *availability) enforce(limits ...limit) {
	for _, l := range limits {
		var overdue []*requests.Streak
		for _, s := range l.of {
			if s.Length() < l.time || len(s.Tries) < l.tries {
				continue
			}
			if l.clock != total {
				a.apply(a.excuses.Covering(s.Span, l.excuses...)...)
			}
			overdue = append(overdue, a.overdueParts(s, l)...)
		}
		if len(overdue) > 0 {
			l.report(overdue)
		}
	}
}

// overdueParts returns the parts of a streak that exceed a limit.
func (a *availability) overdueParts(s *requests.Streak, l limit) []*requests.Streak {
	if l.clock == total {
		if a.totalTime(s, l.excuses) > l.time {
			return []*requests.Streak{s}
		}
		return nil
	}
	return those(a.unexcused(s, l.excuses), func(part *requests.Streak) bool {
		return len(part.Tries) >= l.tries && part.Length() >= l.time && (l.clock == wall || a.exceeds(part.Span, l.time))
	})
}

// unexcused returns the parts of a streak between the excuses from some duties.
func (a *availability) unexcused(s *requests.Streak, duties []duty.Duty) []*requests.Streak {
	return during([]*requests.Streak{s}, a.excuses.Owed(s.Span, duties...)...)
}

// totalTime reads the clock total. A streak without tries counts in full.
func (a *availability) totalTime(s *requests.Streak, duties []duty.Duty) (sum time.Duration) {
	series := []*requests.Streak{s}
	if len(s.Tries) > 0 {
		series = s.Refusals(a.options.MaxGap / 2)
	}
	node := s.Node
	if s.Width == requests.Narrow { // the node served other requests, so it needs no excuse of its own
		node = ""
	}
	for _, part := range series {
		for _, owed := range a.excuses.OwedBy(node, part.Span, duties...) {
			sum += owed.Length() - a.evidence.Stalled(owed)
		}
	}
	return sum
}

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

// refusals returns the series of refusals in some streaks.
func refusals(all []*requests.Streak, maxPause time.Duration) (series []*requests.Streak) {
	for _, s := range all {
		series = append(series, s.Refusals(maxPause)...)
	}
	return series
}

// typeOf returns the operation type of a streak, or hist.AnyKind if it has several.
func typeOf(s *requests.Streak) history.F {
	if s.Operation == history.Txn && !s.Changes {
		return hist.ReadOnly
	}
	return s.Operation
}
