package nemesis

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"coup/cluster"
)

// A Combination records one playing of a script. The install event has only Script.
type Combination struct {
	// Script is the script in one line. On healing, it has the steps that were taken, and the calls that they hit.
	Script string `json:"script,omitempty"`
	// Actions lists all changes to the cluster. One that is not recorded as healed has lasted until the script was.
	Actions []ScriptAction `json:"actions,omitempty"`

	Voters []string `json:"voters,omitempty"` // as last listed, if the script has changed the members
	// Unrestored means that all else was healed, but that the original members could not be restored.
	Unrestored bool `json:"unrestored,omitempty"`

	// Summary is nil unless former signatures need it.
	Summary *ActionSummary `json:"summary,omitempty"`
}

// An ActionSummary holds the effects from which a former signature derives one cause for all actions together.
type ActionSummary struct {
	Operation string                          `json:"operation,omitempty"` // of maintenance
	Killed    map[string]cluster.ProcessState `json:"killed,omitempty"`
	Removed   string                          `json:"removed,omitempty"`
	// Observed holds clauses on the state of the cluster at the time ObservedAt.
	Observed   []string      `json:"observed,omitempty"`
	ObservedAt time.Duration `json:"observed_at_ns,omitempty"`
}

// A ScriptAction is one change that a script has made to the cluster. It has the events and the evidence of the single
// fault that makes the same change, or else the fault [player.CombinationFault] and a Name.
type ScriptAction struct {
	Name      string `json:"name,omitempty"`      // one of the constants below
	Operation string `json:"operation,omitempty"` // the maintenance operation that it has repeated
	// Summarized means that [Combination.Summary] includes the action.
	Summarized bool  `json:"summarized,omitempty"`
	Install    Event `json:"install"`
	Heal       Event `json:"heal"`
}

// The names of the actions that no single fault describes.
const (
	Dismiss            = "dismiss" // ends a node that has left the cluster
	HoldMessages       = "hold-messages"
	StopClients        = "stop-clients"
	Terminate          = "terminate"
	TransferLeadership = "transfer-leadership"
	StartSpare         = "start-spare"
	MoveMember         = "move-member"
	RemoveMember       = "remove-member"
	AddVoter           = "add-voter"
	AddLearner         = "add-learner"
	PromoteMember      = "promote-member"
	DemoteMember       = "demote-member"
	ReplaceMember      = "replace-member" // its targets are the old voter and the new one
)

// ChangesMembers reports whether the action is a membership request other than a transfer.
func (a ScriptAction) ChangesMembers() bool {
	return slices.Contains([]string{MoveMember, RemoveMember, AddVoter, AddLearner, PromoteMember, DemoteMember,
		ReplaceMember}, a.Name)
}

// Actions returns the actions that the heal event of a script records. Their events have the ID of the script, and
// those that no step has undone end like the script.
func (e Event) Actions() []ScriptAction {
	return e.completed(cmp.Or(e.Combination, new(Combination)).Actions)
}

// PartActions is like Actions for [Outcome.Parts].
func (e Event) PartActions() []ScriptAction { return e.completed(e.Parts) }

// JournalActions is like Actions for [Outcome.Journal]. One whose end was not seen has no evidence of its healing.
func (e Event) JournalActions() []ScriptAction {
	return Event{ID: e.ID, Start: e.Start, End: e.End, Outcome: Outcome{Result: ResultHealed}}.completed(e.Journal)
}

// AllActions returns the actions that a heal event records, whether or not its script is built in.
func (e Event) AllActions() []ScriptAction { return slices.Concat(e.Actions(), e.PartActions()) }

func (e Event) completed(actions []ScriptAction) []ScriptAction {
	all := slices.Clone(actions)
	for i := range all {
		a := &all[i]
		a.Install.ID = e.ID
		a.Heal.ID = e.ID
		if a.Heal.Result != ResultHealed {
			a.Heal.Start = cmp.Or(a.Heal.Start, max(e.Start, a.Install.End))
			a.Heal.End = e.End
			a.Heal.Outcome = Outcome{Result: e.Result, Links: e.Links, Probes: e.Probes, Members: e.Members,
				Processes: maps.Clone(e.Processes)}
			maps.DeleteFunc(a.Heal.Processes, func(node string, _ cluster.ProcessState) bool {
				return !slices.Contains(a.Install.Targets, node) || len(a.Install.Links) > 0
			})
		}
	}
	return slices.DeleteFunc(all, func(a ScriptAction) bool { return a.Install.Result == ResultSkipped })
}
