package answers

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/format"
	"coup/internal/judge"
)

// mostNames is the length up to which a list of faults has their names.
const mostNames = 4

// faults says what the cluster went through.
func faults(r checker.Report) string {
	s, d := r.Scope, disruptions(r)
	var events, parts []string
	if d.LeaderExits > 0 {
		events = append(events, format.Of(d.LeaderExits, "planned leader exit"))
		if s.Undercounted {
			events[0] = "at least " + events[0]
		}
	}
	if s.Disruptions != nil && !s.Undercounted && len(s.Injected)+s.MembershipChanges+d.Kills+d.Partitions > 0 {
		kills := format.Of(d.LeaderKills, "leader kill")
		if d.LeaderKills == 0 && d.Kills > 0 {
			kills = format.Of(d.Kills, "kill") + " (none seen to hit a leader)"
		}
		events = append(events, kills, format.Of(d.Partitions, "partition"),
			format.Of(s.MembershipChanges, "membership change"))
	}
	if len(events) > 0 {
		parts = append(parts, format.List(events))
	}
	if text := injected(s); text != "" {
		parts = append(parts, text)
	}
	if text := episodes(s); text != "" {
		parts = append(parts, text)
	}
	if len(s.Background) > 0 {
		parts = append(parts, "background faults, which are not counted: "+strings.Join(s.Background, ", "))
	}
	return strings.Join(parts, "; ")
}

// episodes counts the scripts and their situations. It returns "" unless faults overlapped in a script.
func episodes(s *record.Scope) string {
	c := s.Combinations
	if c == nil || c.Episodes == 0 || len(c.Reached) == 0 {
		return ""
	}
	return format.Of(c.Episodes, "episode") + " with " + format.Of(len(c.Reached), "kind") + " of overlap"
}

// injected counts the injections, and names or counts their types.
func injected(s *record.Scope) string {
	types := strings.Join(s.Injected, ", ")
	if len(s.Injected) > mostNames {
		types = format.Of(len(s.Injected), "fault type")
	}
	attempted := judge.AttemptedFaults(s)
	switch {
	case len(s.Injected) > 0 && s.Injections > 0:
		return format.Of(s.Injections, "injection") + " of " + types
	case len(s.Injected) > 0:
		return types
	case len(attempted) > 0:
		return "only attempts that did not complete or were not proven: " + strings.Join(attempted, ", ")
	case len(s.Background) > 0:
		return ""
	}
	return "no faults were injected"
}

// disruptions returns a verdict's disruptions, which are all 0 for a history without a run.
func disruptions(r checker.Report) *record.Disruptions {
	return cmp.Or(r.Scope.Disruptions, new(record.Disruptions))
}

// failover says how long clients waited for a new leader. It adds a longer outage, since a failover without a
// majority is not timed.
func failover(r checker.Report) string {
	d := disruptions(r)
	count, median, longest := d.FailoverTimes()
	if count == 0 && (r.Scope.Disruptions == nil || r.Scope.Undercounted) {
		return ""
	}
	measured := format.Count(count) + " measured"
	if d.Elections > count {
		measured += ", of " + format.Of(d.Elections, "election")
	}
	text := "none was measured"
	switch {
	case count > 1:
		text = fmt.Sprintf("median %s, longest %s (%s)", format.Latency(median), format.Latency(longest), measured)
	case count == 1:
		text = fmt.Sprintf("%s (%s)", format.Latency(longest), measured)
	case d.Elections > 0:
		text += ", of " + format.Of(d.Elections, "election")
	}
	const margin = 100 * time.Millisecond // the two are measured differently
	if outage := r.Stats.Gap.Length(); outage > longest+margin && (d.LeaderKills+count > 0 || outage >= longStall) {
		text += "; longest outage of any kind " + format.Latency(outage)
	}
	return text
}

// longStall is the length from which a stall or an outage is always mentioned.
const longStall = 2 * time.Second

// stalled says for how long nothing was tested because coup did not run, or returns "" if no stall was long.
func stalled(d *record.Disruptions) string {
	if d.LongestStall < longStall {
		return ""
	}
	text := "coup or its machine did not run for " + format.Time(d.Stalled)
	if format.Time(d.Stalled) != format.Time(d.LongestStall) {
		text += ", and for up to " + format.Time(d.LongestStall) + " at a time"
	}
	return text
}
