package answers

import (
	"fmt"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/checker/stats"
	"coup/internal/format"
	"coup/internal/judge"
	"coup/nemesis"
)

// mostNames is the length up to which a list of faults has their names.
const mostNames = 4

// faults says what the cluster went through.
func faults(r checker.Report) string {
	s, d := r.Scope, disruptions(r)
	var events, parts []string
	if d.LeaderExits > 0 {
		events = append(events, format.Of(d.LeaderExits, "planned leader exit"))
		if s.Disruptions == nil {
			events[0] = "at least " + events[0]
		}
	}
	if s.Disruptions != nil && len(s.Injected)+s.MembershipChanges+d.Kills+d.Partitions > 0 {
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
	if len(s.Background) > 0 {
		parts = append(parts, "background faults, which are not counted: "+strings.Join(s.Background, ", "))
	}
	return strings.Join(parts, "; ")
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

// disruptions returns a verdict's disruptions. If it has no count, only the exits with a timed recovery are known.
func disruptions(r checker.Report) *record.Disruptions {
	if r.Scope.Disruptions != nil {
		return r.Scope.Disruptions
	}
	d := new(record.Disruptions)
	for _, took := range r.Recovery {
		if took.Fault == stats.LeaderExit {
			d.LeaderExits = took.Count
		}
	}
	return d
}

// failover says how long clients waited for a new leader. It adds a longer outage, since a leader that fails together
// with other faults is not timed.
func failover(r checker.Report) string {
	if r.Scope.Disruptions == nil {
		return failoverByFault(r.Recovery)
	}
	count, median, longest := r.Scope.Disruptions.FailoverTimes()
	text := "none was measured"
	if count == 1 {
		text = format.Latency(longest) + " (1 measured)"
	} else if count > 1 {
		text = fmt.Sprintf("median %s, longest %s (%s measured)", format.Latency(median), format.Latency(longest),
			format.Count(count))
	}
	const margin = 100 * time.Millisecond // the two are measured differently
	if outage := r.Stats.Gap.Length(); outage > longest+margin && r.Scope.Disruptions.LeaderKills+count > 0 {
		text += "; longest outage of any kind " + format.Latency(outage)
	}
	return text
}

// failoverByFault has a median for each fault type, because medians cannot be merged.
func failoverByFault(recovery []stats.Recovery) string {
	var parts []string
	for _, took := range recovery {
		if EndsLeader(took.Fault) && took.Median > 0 {
			parts = append(parts, fmt.Sprintf("median %s, longest %s after %s", format.Latency(took.Median),
				format.Latency(took.Longest), took.Fault))
		}
	}
	return strings.Join(parts, "; ")
}

// EndsLeader reports whether the fault of a stats.Impact ends the leader's process.
// Its recovery is then a failover.
func EndsLeader(name string) bool {
	fault, _ := nemesis.Find(name)
	return name == stats.LeaderExit || fault.Kills() && fault.Role.Is == nemesis.RoleLeader
}
