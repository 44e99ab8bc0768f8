package checker

import (
	"cmp"
	"slices"
	"time"
)

// A Report is the verdict of a run and the results that support it. It is stored as verdict.json.
type Report struct {
	Verdict Verdict  `json:"verdict"`
	Reasons []Reason `json:"reasons"` // most severe first; empty for a pass
	// Checkers holds the result of each checker, in display order.
	Checkers        []Result              `json:"checkers"`
	Linearizability LinearizabilityResult `json:"linearizability"`
	Faults          []FaultCount          `json:"faults"`
	Coverage        Coverage              `json:"coverage"`
	Stats           Stats                 `json:"stats"`
	Impact          []Impact              `json:"impact,omitempty"` // one per fault that was verified to be active
	// Recovery aggregates Impact by fault type. The report of a soak has only this aggregate.
	Recovery   []Recovery  `json:"recovery,omitempty"`
	LeaseReads *LeaseReads `json:"lease_reads,omitempty"` // set if the run requested lease reads
	Recipe     *Recipe     `json:"recipe,omitempty"`      // set if the run followed a recipe
	// Scope states what the verdict covers. It is nil in verdicts written by earlier releases.
	Scope *Scope `json:"scope,omitempty"`
}

// Meaning returns a phrase that explains what the verdict means for the system under test.
func (r Report) Meaning() string {
	if r.Verdict == Harness && !slices.ContainsFunc(r.Reasons, func(reason Reason) bool {
		return reason.Verdict == Harness && reason.Checker != NameProcesses
	}) {
		return "the nodes could not run here, so the system was not tested"
	}
	return r.Verdict.Meaning()
}

// A Reason explains why a verdict is not Pass.
type Reason struct {
	Verdict Verdict `json:"verdict"`
	Checker string  `json:"checker"` // name of the checker that found it
	Text    string  `json:"text"`    // one sentence, with the relevant numbers
	// Rule names the violated invariant, such as I9, and is empty if the checker has only one. At is when the violation
	// appeared, since the run began, or 0 if that is unknown.
	Rule    string        `json:"rule,omitempty"`
	At      time.Duration `json:"at_ns,omitempty"`
	Details []string      `json:"details,omitempty"` // additional lines of explanation
	// Proof lists operations that suffice to show the violation, if there are few enough.
	Proof   []Operation `json:"proof,omitempty"`
	Drawing string      `json:"drawing,omitempty" text:"whole"` // SVG of a cycle of transactions
	// In is the directory of the run that showed the problem, relative to the directory of a series of runs.
	In string `json:"in,omitempty"`
	// More is the number of omitted reasons that this one summarizes, or 0 for an ordinary reason.
	More int `json:"more,omitempty"`
}

// An Operation is one operation of a counterexample. To is 0 if there was no response.
type Operation struct {
	Text string        `json:"text"` // the process, the operation and the node
	From time.Duration `json:"from_ns"`
	To   time.Duration `json:"to_ns,omitempty"`
}

// A Result is the outcome of one checker.
type Result struct {
	Name    string  `json:"name"`
	Verdict Verdict `json:"verdict"`
	Summary string  `json:"summary"` // what it checked, in one sentence with numbers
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
	NameBreaches        = "breaches"
	NameRecipe          = "recipe"
	NameProcesses       = "processes"
)

// A FaultCount counts the results of the attempts to inject one fault type.
type FaultCount struct {
	Fault         string   `json:"fault"`
	KeepsQuorum   bool     `json:"keeps_quorum"`
	Planned       int      `json:"planned"`
	Installed     int      `json:"installed"`
	Skipped       int      `json:"skipped"`
	Indeterminate int      `json:"indeterminate"`
	Missed        int      `json:"missed,omitempty"` // injected, but not at a node with the intended role
	Healed        int      `json:"healed"`
	NotHealed     int      `json:"not_healed"`
	Reasons       []string `json:"reasons,omitempty"` // why attempts were skipped, missed or failed
	Verdict       Verdict  `json:"verdict"`           // Harness, Inconclusive or Pass
	Title         string   `json:"title,omitempty"`   // what it did, if it is unknown whether its name is accurate
}

// A Verdict is the overall result of a run or of one checker.
type Verdict string

// The verdicts, most severe first.
const (
	Violation    Verdict = "violation"    // the system provably violated its model or an invariant
	Harness      Verdict = "harness"      // coup itself failed
	Unavailable  Verdict = "unavailable"  // no safety violation, but a healthy quorum made no progress
	Inconclusive Verdict = "inconclusive" // a search exceeded its budget, or too little was tested
	Pass         Verdict = "pass"
)

// verdicts lists the verdicts, most severe first, with their exit codes and meanings.
var verdicts = []struct {
	verdict  Verdict
	exitCode int
	meaning  string
}{
	{Violation, 1, "the system violated a guarantee"},
	{Harness, 255, "coup itself failed, so this run proves nothing about the system"},
	{Unavailable, 3, "no data was lost, but a healthy cluster stopped serving requests"},
	{Inconclusive, 2, "no violation was found, but too little was tested"},
	{Pass, 0, "no violation was found in what was tested"},
}

// rank returns the verdict's index in verdicts. An invalid verdict ranks as Harness.
func (v Verdict) rank() int {
	for i, known := range verdicts {
		if v == known.verdict {
			return i
		}
	}
	return Harness.rank()
}

// Meaning returns a phrase that explains what the verdict means for the system under test.
func (v Verdict) Meaning() string { return verdicts[v.rank()].meaning }

// ExitCode returns the exit code with which coup reports the verdict.
func (v Verdict) ExitCode() int { return verdicts[v.rank()].exitCode }

// Compare orders verdicts with the most severe first.
func Compare(a, b Verdict) int { return cmp.Compare(a.rank(), b.rank()) }

// Worst returns the most severe of the verdicts. It is used to combine checkers and runs, so that a milder verdict
// never hides a more severe one.
func Worst(first Verdict, rest ...Verdict) Verdict {
	worst := first
	for _, v := range rest {
		if v.rank() < worst.rank() {
			worst = v
		}
	}
	return worst
}
