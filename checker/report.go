package checker

import (
	"slices"

	"coup/checker/doubt"
	"coup/checker/progress"
	"coup/checker/record"
	"coup/checker/register"
	"coup/checker/stats"
	"coup/internal/format"
)

// A Report is the verdict of a run and the results that support it. It is stored as verdict.json.
type Report struct {
	Verdict record.Verdict  `json:"verdict"`
	Reasons []record.Reason `json:"reasons"` // most severe first; empty for a pass
	// DistinctFailures groups the violations and outages among the reasons, in the order of their onset. It is
	// derived from the directory of a run, so [Check] leaves it empty.
	DistinctFailures []Failure `json:"distinct_failures,omitempty"`
	// Checkers holds the result of each checker, in display order.
	Checkers        []Result                       `json:"checkers"`
	Linearizability register.LinearizabilityResult `json:"linearizability"`
	Faults          []FaultCount                   `json:"faults"`
	Coverage        progress.Coverage              `json:"coverage"`
	Stats           stats.Stats                    `json:"stats"`
	Impact          []stats.Impact                 `json:"impact,omitempty"` // one per fault that was verified to be active
	// Recovery aggregates Impact by fault type. The report of a soak has only this aggregate.
	Recovery   []stats.Recovery     `json:"recovery,omitempty"`
	LeaseReads *register.LeaseReads `json:"lease_reads,omitempty"` // set if the run requested lease reads
	Recipe     *progress.Recipe     `json:"recipe,omitempty"`      // set if the run followed a recipe
	// Failovers lists the faults, changes of the primary and outages of a run on endpoints.
	Failovers []stats.Failover `json:"failovers,omitempty"`
	// Scope states what the verdict covers. It is nil if that is unknown.
	Scope *record.Scope `json:"scope,omitempty"`
}

// Meaning returns a phrase that explains what the verdict means for the system under test.
func (r Report) Meaning() string {
	if r.Verdict == record.Harness && slices.ContainsFunc(r.Reasons, isSetupError) {
		return "the test's setup does not work, so the system was not tested"
	}
	if r.Verdict == record.Harness && !slices.ContainsFunc(r.Reasons, func(reason record.Reason) bool {
		return reason.Verdict == record.Harness && reason.Checker != NameProcesses
	}) {
		return "the nodes could not run here, so the system was not tested"
	}
	if r.Verdict == record.Inconclusive {
		return whyInconclusive(r.Reasons)
	}
	return r.Verdict.Meaning()
}

// headlineWidth is the room beside the word INCONCLUSIVE in a line of 80 columns.
const headlineWidth = 66

// whyInconclusive summarizes the reasons of an inconclusive verdict. A failure in doubt comes before any lack of
// testing, which readers tend to ignore. Its rule is named for `coup explain`.
func whyInconclusive(reasons []record.Reason) string {
	var undecided, unfinished bool
	var others []string // the texts of reasons that are neither doubts nor gaps
	for _, r := range reasons {
		switch {
		case r.Doubt == doubt.Undecided:
			undecided = true
		case r.Doubt != "":
			return "something failed, and coup cannot tell if the system is to blame (" + r.Doubt + ")"
		case r.Gap == record.GapUnfinished:
			unfinished = true
		case r.Gap == "" && r.Verdict != record.Violation && r.Verdict != record.Unavailable: // those are known failures
			others = append(others, r.Text)
		}
	}
	switch {
	case undecided:
		return "a checker could not decide whether the history is valid"
	case len(others) > 0:
		return format.Visible(format.Shorten(format.FirstSentence(others[0]), headlineWidth))
	case len(reasons) == 0:
		return record.Inconclusive.Meaning()
	case unfinished:
		return "no violation was found, but the run ended early"
	}
	return "no violation was found, but too little was tested"
}

// A Result is the outcome of one checker.
type Result struct {
	Name    string         `json:"name"`
	Verdict record.Verdict `json:"verdict"`
	Summary string         `json:"summary"` // what it checked, in one sentence with numbers
	// Skipped reports that the checker had nothing to compare. Its Verdict is then Pass, but proves nothing.
	Skipped bool `json:"skipped,omitempty"`
}

// The names of the checkers.
const (
	NameLinearizability = "linearizability"
	NameObjects         = "objects"
	NameDurability      = "durability"
	NameLeaders         = "leaders"
	NameVotes           = "votes"
	NameIndexes         = "indexes"
	NameRevisions       = "revisions"
	NameStates          = "states"
	NameActions         = "action logs"
	NameLeaseReads      = "lease reads"
	NameAvailability    = "availability"
	NameCoverage        = "coverage"
	NameHarness         = "harness"
	nameBreaches        = "breaches"
	nameRecipe          = "recipe"
	NameProcesses       = "processes"
	NameRun             = "run"
)

// A FaultCount counts the results of the attempts to inject one fault type.
type FaultCount struct {
	Fault         string         `json:"fault"`
	KeepsQuorum   bool           `json:"keeps_quorum"`
	Planned       int            `json:"planned"`
	Installed     int            `json:"installed"`
	Skipped       int            `json:"skipped"`
	Indeterminate int            `json:"indeterminate"`
	Missed        int            `json:"missed,omitempty"` // injected, but not at a node with the intended role
	Healed        int            `json:"healed"`
	NotHealed     int            `json:"not_healed"`
	Reasons       []string       `json:"reasons,omitempty"` // why attempts were skipped, missed or failed
	Verdict       record.Verdict `json:"verdict"`           // Harness, Inconclusive or Pass
	Title         string         `json:"title,omitempty"`   // what it did, if it is unknown whether its name is accurate
}
