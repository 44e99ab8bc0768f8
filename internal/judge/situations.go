package judge

import (
	"slices"
	"time"

	"coup/checker/record"
	"coup/nemesis"
)

// recoveryTime is how long after an action another one still meets its effects.
const recoveryTime = 500 * time.Millisecond

// countEpisodes counts the scripts with a proven action, and the pairs of different kinds of actions that overlapped in
// them. It returns stored if there is no such script.
func countEpisodes(stored *record.Combinations, events []nemesis.Event) *record.Combinations {
	all := &record.Combinations{Reached: map[string]int{}}
	for _, e := range events {
		proven := slices.DeleteFunc(e.Actions(), func(a nemesis.ScriptAction) bool {
			return a.Install.Result != nemesis.ResultInstalled
		})
		if len(proven) > 0 {
			all.Episodes++
		}
		for _, situation := range situationsOf(proven) {
			all.Reached[situation]++
		}
	}
	if all.Episodes == 0 {
		return stored
	}
	return all
}

func situationsOf(actions []nemesis.ScriptAction) (situations []string) {
	for _, a := range actions {
		for _, b := range actions {
			overlap := a.Install.Start <= b.Heal.End+recoveryTime && b.Install.Start <= a.Heal.End+recoveryTime
			if first, second := kindOf(a), kindOf(b); overlap && first < second {
				situations = append(situations, first+"+"+second)
			}
		}
	}
	slices.Sort(situations)
	return slices.Compact(situations)
}

// actionKinds holds the words for the actions whose names are not words for users.
var actionKinds = map[string]string{
	"split": "partition", "kill-node": "crash", "stall-point": "stall", nemesis.HoldMessages: "held-messages",
	nemesis.RemoveMember: "removal", nemesis.TransferLeadership: "transfer", nemesis.AddVoter: "addition",
	nemesis.AddLearner: "learner", nemesis.PromoteMember: "promotion", nemesis.DemoteMember: "demotion",
	nemesis.ReplaceMember: "replacement", nemesis.MoveMember: "move", nemesis.StartSpare: "spare",
}

func kindOf(a nemesis.ScriptAction) string {
	name := a.Install.Fault
	switch {
	case a.Operation != "":
		return "maintenance"
	case a.Name != "":
		name = a.Name
	}
	if kind, listed := actionKinds[name]; listed {
		return kind
	}
	return name
}
