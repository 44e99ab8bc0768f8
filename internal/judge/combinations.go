package judge

import (
	"cmp"
	"maps"
	"slices"

	"coup/checker/record"
	"coup/internal/judge/actions"
	"coup/nemesis"
)

// addCombination adds the effects that only the heal event of a combination records.
func addCombination(f *record.Fault, heal nemesis.Event) {
	if heal.Combination == nil {
		return
	}
	for _, l := range heal.Links {
		f.Cut = append(f.Cut, record.Link(l))
	}
	if heal.Combination.Unrestored { // like any membership change that could not be undone
		f.Voters = heal.Combination.Voters
	}
	if sum := heal.Combination.Summary; sum != nil && heal.Crashes > 0 {
		f.Restarted, f.Lost = slices.Sorted(maps.Keys(sum.Killed)), lost(sum.Killed)
	}
	addActions(f, heal.Actions())
}

// addActions adds the actions of a script.
func addActions(f *record.Fault, all []nemesis.ScriptAction) {
	slices.SortStableFunc(all, func(a, b nemesis.ScriptAction) int {
		return cmp.Compare(a.Install.Start, b.Install.Start)
	})
	for i, a := range all {
		joined, _ := JoinFaults([]nemesis.Event{a.Install, a.Heal}) // without its healing, an action never ends
		if len(joined) == 0 {
			f.Actions = nil
			return
		}
		action := joined[0]
		action.Action = actions.InScript(a).Name
		action.CutAtTimes = nil // those are the links of other actions that were healed with it
		action.Routine = a.Operation != ""
		if action.Name = f.Name; i > 0 { // an excuse finds its fault by this time
			action.Begun = max(action.Begun, f.Actions[i-1].Begun+1)
		}
		if action.Attempt == record.Installed && len(action.Killed) > 0 { // unlike the search, it has no triggers
			action.Unclear = false
		}
		action.SparesLeader = !slices.ContainsFunc(all, func(other nemesis.ScriptAction) bool {
			return other.Install.Start <= a.Heal.End && other.Heal.End >= a.Install.Start && mayHitLeader(other.Install)
		})
		f.Actions, f.CrashHits = append(f.Actions, action), append(f.CrashHits, action.CrashHits...)
		f.Restarted = append(f.Restarted, nemesis.Without(action.Killed, f.Restarted...)...)
		f.Clocks = append(f.Clocks, action.Clocks...)
		f.Lost = cmp.Or(f.Lost, action.Lost)
	}
}

// addParts adds the actions of a built-in script.
func addParts(f *record.Fault, heal nemesis.Event) {
	whole := record.Fault{Name: f.Name}
	addActions(&whole, heal.PartActions())
	f.Parts = whole.Actions
}

// addJournal adds the actions in the journal of an event.
func addJournal(f *record.Fault, e nemesis.Event) {
	whole := record.Fault{Name: f.Name}
	addActions(&whole, e.JournalActions())
	f.Journal = whole.Actions
	for i := range f.Journal {
		if a := &f.Journal[i]; a.Action == nemesis.Dismiss { // the node was no member, so that has tested nothing
			a.Killed, a.Halted = nil, nil
		}
	}
}

// mayHitLeader reports whether an action may cause a failover. Failovers that follow each other at once can keep a
// correct cluster from serving, although it has a quorum at all times.
func mayHitLeader(e nemesis.Event) bool {
	return len(e.Leaders) != 1 || len(e.Targets) != 1 || e.Targets[0] == e.Leaders[0]
}
