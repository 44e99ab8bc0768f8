package judge

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"coup/checker/record"
	"coup/cluster"
	"coup/internal/judge/proof"
	"coup/internal/results/rundir"
	"coup/nemesis"
	"coup/nemesis/catalogue"
	"coup/nemesis/player"
)

// JoinFaults pairs each fault's install and heal events, and returns the faults in the order in which they started. If
// some events are inconsistent, it returns an error together with the remaining faults.
func JoinFaults(events []nemesis.Event) (faults []record.Fault, err error) {
	at := make(map[int]int) // by ID
	for _, e := range events {
		i, known := at[e.ID]
		switch {
		case e.Phase == nemesis.Install && !known:
			at[e.ID] = len(faults)
			faults = append(faults, Installed(e))
		case e.Phase == nemesis.Heal && known && faults[i].Name == e.Fault && faults[i].Healing == record.Unhealed:
			f := &faults[i]
			f.To, f.Joint = e.Start, (*record.JointChanges)(e.Joint)
			f.Breach = cmp.Or(f.Breach, e.Breach)
			f.CrashHits = append(f.CrashHits, crashHits(e)...)
			f.Membership = f.Membership.Append(e.Membership)
			f.Severs = f.Severs && e.Changes == 0 && e.Reason == ""
			if e.Result == nemesis.ResultHealed {
				f.Healing, f.Cleared, f.StepError = record.Healed, e.End, e.StepError()
			} else {
				f.Healing, f.Reason = record.NotHealed, e.Reason
				f.Abandoned = f.Abandoned || e.Abandoned
			}
			f.HungShutdown = f.HungShutdown || e.ShutdownHung()
			f.HealedVoters = votersOf(e)
			addCatches(f, e)
			addMaintenance(f, e)
			addCombination(f, e)
			addParts(f, e)
			addJournal(f, e)
			addStages(f, e)
			for _, lapse := range e.Lapses { // from then on, the fault may have been active, but is not proven
				f.To = min(f.To, max(f.From, lapse.From))
			}
		case err == nil:
			err = fmt.Errorf("the %s event of fault %d (%s) matches no earlier event", e.Phase, e.ID, e.Fault)
		}
	}
	slices.SortStableFunc(faults, func(a, b record.Fault) int { return cmp.Compare(a.Begun, b.Begun) })
	return faults, err
}

// Installed returns the fault as known from its install event alone, whatever the event's result.
func Installed(e nemesis.Event) record.Fault {
	fault := catalogue.Recorded(e)
	f := record.Fault{
		ID: e.ID, Name: e.Fault, Class: fault.Class, Targets: e.Targets, Attempt: record.Attempt(e.Result),
		Healing: record.Unhealed, Reason: e.Reason, Breach: e.Breach, Begun: e.Start, From: e.End, To: record.Never,
		Cleared: record.Never,
		Clocks:  clocks(e.Clocks), Brief: e.Brief, Effect: catalogue.EffectOf(e), TriggerKills: e.TriggerKills,
		Routine: fault.Class == nemesis.ClassOperator && len(e.Maintenance) > 0, IntactUntil: e.IntactUntil,
		HungShutdown: e.ShutdownHung(), Abandoned: e.Abandoned, RestartedFirst: e.RestartedFirst,
	}
	addCatches(&f, e)
	addJournal(&f, e)
	addMaintenance(&f, e)
	for _, node := range e.Targets {
		if state := e.Processes[node].State; fault.Halts && (state == "dead" || state == "paused") {
			f.Halted = append(f.Halted, node)
			if state == "dead" {
				f.Killed = append(f.Killed, node)
			}
		}
	}
	f.Lost, f.CrashHits, f.Custom = lost(e.Processes), crashHits(e), fault.Custom
	if f.Custom && e.Shown != nil {
		f.Scripted, f.Held = true, e.Shown.Lasts
	}
	for _, l := range e.Links {
		f.Cut = append(f.Cut, record.Link(l))
	}
	// A system's custom fault is not required to record when it changes its links.
	f.Severs = f.Class == nemesis.ClassNetwork && len(e.Links) > 0 && e.Degradation == nil && e.Kind == nil &&
		e.Connections == nil // held bytes cross a partition
	if f.Class != nemesis.ClassNetwork {
		f.Down = e.Targets // for network faults, the links are more precise
	}
	f.Voters = votersOf(e)
	f.Membership, f.Isolation = e.Membership, record.Span(e.Isolation)
	f.MayNotTakeEffect = fault.Races || fault.DiscardsUnsynced() || player.RecordsActions(fault)
	f.QuorumProven, f.Connections = e.Quorum != nil, e.Connections != nil
	if f.QuorumProven {
		f.QuorumVoters = e.Quorum.Voters
		f.QuorumConnected = e.Quorum.Connected
	}
	// message faults affect no node or link as a whole
	nothing := len(f.Down)+len(f.Cut) == 0 && f.Class != nemesis.ClassMessages
	role := catalogue.RoleOf(e)
	if role.Is != "" && len(e.Led()) == 0 && e.Result != nemesis.ResultSkipped {
		f.Did = role.Did
	}
	if role.Is == nemesis.RoleLeader {
		f.Of = e.Of
	}
	f.Unclear = e.Result == nemesis.ResultIndeterminate || f.Class == nemesis.ClassOther || nothing ||
		e.Connections != nil || // any node may be waiting for a held message
		f.Class == nemesis.ClassMembership && (f.Voters == nil || len(e.Orders) > 0 || e.Membership != nil)
	return f
}

// addStages adds the links that a fault has restored, but that were not cut when it was proven.
func addStages(f *record.Fault, heal nemesis.Event) {
	for _, l := range heal.Links {
		if link := record.Link(l); !slices.Contains(f.Cut, link) {
			f.CutAtTimes = append(f.CutAtTimes, link)
		}
	}
}

// addCatches adds the links on which an event has caught connections.
func addCatches(f *record.Fault, e nemesis.Event) {
	for _, c := range cmp.Or(e.Connections, new(nemesis.Connections)).Catches {
		if link := record.Link(c.Link); !slices.Contains(f.Caught, link) {
			f.Caught = append(f.Caught, link)
		}
	}
}

// votersOf returns the voters that an event lists, or nil if it lists no members.
func votersOf(e nemesis.Event) []string {
	if e.Members == nil {
		return nil
	}
	voters := []string{}
	for _, id := range e.Members.Voters {
		voters = append(voters, string(id))
	}
	return voters
}

// lost describes the unsynced data that the nodes lost in a power loss, or returns "" if that is unknown.
func lost(nodes map[string]cluster.ProcessState) string {
	var all *cluster.LostData
	for _, p := range nodes {
		if p.Lost != nil {
			all = cmp.Or(all, new(cluster.LostData))
			all.Add(*p.Lost)
		}
	}
	if all == nil {
		return ""
	}
	return all.String()
}

// clocks converts the nodes' clock faults to the checkers' representation.
func clocks(set map[string]cluster.ClockFaults) (all []record.Clock) {
	for _, node := range slices.Sorted(maps.Keys(set)) {
		f := set[node]
		all = append(all, record.Clock{Node: node, Rate: cmp.Or(f.Rate, 1), Jump: f.Jump.Abs() + f.Strobe})
	}
	return all
}

// derive downgrades faults whose evidence does not support their recorded result: an unproven install becomes
// indeterminate, and an unproven heal becomes not healed. It returns a message for each case in which the evidence
// contradicts the record.
func derive(faults []record.Fault, events []nemesis.Event, info rundir.Info) (problems []string) {
	for _, d := range proof.Examine(events, proof.Run{Members: info.Check.Members, Simulated: info.Environment == "sim" &&
		info.Check.Troubled}) {
		i := slices.IndexFunc(faults, func(f record.Fault) bool { return f.ID == d.ID })
		if i < 0 {
			continue // JoinFaults reports this
		}
		f, action := &faults[i], "injected"
		if d.Phase == nemesis.Heal {
			action = "healed"
		}
		why := fmt.Sprintf("%s has no proof that it was %s: %s", rundir.FileFaults, action, d.Text)
		if !d.Missing {
			why = fmt.Sprintf("%s contradicts itself: %s", rundir.FileFaults, d.Text)
			problems = append(problems, fmt.Sprintf("%s has contradictory records for %s, recorded as %s at %s: %s.",
				rundir.FileFaults, f.Title(), action, inSeconds(cmp.Or(f.Begun, f.From)), d.Text))
		}
		switch {
		case d.Phase == nemesis.Install && f.Attempt == record.Installed:
			f.Attempt, f.Reason = record.Indeterminate, why
		case d.Phase == nemesis.Heal && f.Healing == record.Healed:
			f.Healing, f.Reason, f.Cleared = record.NotHealed, why, record.Never
		}
	}
	return problems
}
