package diagnosis

import (
	"fmt"
	"slices"
	"strings"

	"coup/checker/record"
	"coup/internal/format"
	"coup/internal/judge/actions"
)

// Trigger returns the one of a compound fault's actions that a symptom most likely followed: the last disturbance that
// was still active or had just ended, or else the last action. For a symptom of the membership, requests count as
// disturbances. parts are in the order of their beginning. found is false if none began before the symptom.
func Trigger(parts []actions.Action, s Symptom) (trigger actions.Action, found bool) {
	moment := s.Moment()
	ofMembership := slices.Contains([]record.AnomalyKind{record.AnomalyMembership, record.AnomalyMembersDiffer,
		record.AnomalyUnfinishedChange}, s.Kind)
	var best int
	for _, a := range parts {
		if a.Begun > moment {
			break
		}
		rank := 1
		switch {
		case a.Refused || !a.Proven:
			rank = 0
		case ofMembership && a.Request || !a.Request && a.Cleared >= moment-recent:
			rank = 2
		}
		if rank >= best {
			trigger, found, best = a, true, rank
		}
	}
	return trigger, found
}

// Describe returns a sentence on an action within a compound fault.
func (r Record) Describe(a actions.Action) string {
	who := format.List(a.Nodes)
	if newest, found := r.withoutShards().newestLeader(a.Begun); found && newest.until >= a.Begun &&
		slices.Equal(a.Nodes, []string{newest.first.Node}) {
		who += ", the leader,"
	}
	was := "was"
	if len(a.Nodes) > 1 {
		was = "were"
	}
	leaves := func(l record.Link) bool { return !slices.Contains(a.Nodes, l.From) || !slices.Contains(a.Nodes, l.To) }
	var did string
	switch {
	case a.Request:
		return fmt.Sprintf("`%s` was requested at %s (%s; in %s).", a.Title(), format.Time(a.Begun), a.Detail, a.Within)
	case len(a.Killed) > 0 && who != "":
		did = who + " " + was + " killed"
	case len(a.Paused) > 0 && who != "":
		did = who + " " + was + " paused"
	case a.Name == actions.StarPartition:
		did = "All nodes could reach only " + strings.TrimSuffix(who, ",")
	case a.Severs && len(a.Nodes) > 1 && len(a.Links) > 0 && !slices.ContainsFunc(a.Links, leaves):
		did = who + " were partitioned from each other"
	case a.Severs && who != "":
		did = who + " " + was + " partitioned from other nodes"
	case a.Severs:
		did = "The network was partitioned"
	default:
		did = fmt.Sprintf("`%s` began", a.Title())
	}
	return fmt.Sprintf("%s at %s (%s, in %s).", did, format.Time(a.Begun), a.Name, a.Within)
}
