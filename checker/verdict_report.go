package checker

import (
	"cmp"
	"slices"
	"time"
)

// Report is the verdict of a run with what it rests on. It is what verdict.json holds.
type Report struct {
	Verdict Verdict  `json:"verdict"`
	Reasons []Reason `json:"reasons"` // strongest first; empty of a pass
	// Checkers are in the order in which a person should read them.
	Checkers        []Result              `json:"checkers"`
	Linearizability LinearizabilityResult `json:"linearizability"`
	Faults          []FaultCount          `json:"faults"`
	Coverage        Coverage              `json:"coverage"`
	Stats           Stats                 `json:"stats"`
	Impact          []Impact              `json:"impact,omitempty"` // of each fault that was in force
	// the same by kind of fault, and all that a soak has of it
	Recovery   []Recovery  `json:"recovery,omitempty"`
	LeaseReads *LeaseReads `json:"lease_reads,omitempty"` // of a run in which some were asked for
	Recipe     *Recipe     `json:"recipe,omitempty"`      // of a run that followed one
	// Scope states what the verdict covers. It is nil in verdicts written by earlier releases.
	Scope *Scope `json:"scope,omitempty"`
}

// Meaning is what the verdict says of the system under test, in words.
func (r Report) Meaning() string {
	if r.Verdict == Harness && !slices.ContainsFunc(r.Reasons, func(reason Reason) bool {
		return reason.Verdict == Harness && reason.Checker != NameProcesses
	}) {
		return "the nodes could not run here, so the system was not tested"
	}
	return r.Verdict.Meaning()
}

// Reason is why a verdict is not pass, in a sentence.
type Reason struct {
	Verdict Verdict `json:"verdict"`
	Checker string  `json:"checker"` // which found it
	Text    string  `json:"text"`    // a sentence with numbers
	// Rule is the law that was broken, such as I9, where the checker has several; At is when it showed, since the run
	// began. Zero values: there is only the one, and that is not known.
	Rule    string        `json:"rule,omitempty"`
	At      time.Duration `json:"at_ns,omitempty"`
	Details []string      `json:"details,omitempty"` // further lines, for those who want to know
	// the operations that suffice to prove it, where they are few
	Proof   []Operation `json:"proof,omitempty"`
	Drawing string      `json:"drawing,omitempty" text:"whole"` // of transactions that contradict each other, as SVG
	// folder of the run that showed it, below that of a series of runs
	In string `json:"in,omitempty"`
	// how many reasons this one stands for that are not told; 0 for itself
	More int `json:"more,omitempty"`
}

// Operation is one of a proof. To is 0 where nobody heard an answer.
type Operation struct {
	Text string        `json:"text"` // who did what, where
	From time.Duration `json:"from_ns"`
	To   time.Duration `json:"to_ns,omitempty"`
}

// Result is how one checker ended.
type Result struct {
	Name    string  `json:"name"`
	Verdict Verdict `json:"verdict"`
	Summary string  `json:"summary"` // what it looked at, in a sentence with numbers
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

// FaultCount is how the attempts at one kind of fault ended.
type FaultCount struct {
	Fault         string   `json:"fault"`
	KeepsQuorum   bool     `json:"keeps_quorum"`
	Planned       int      `json:"planned"`
	Installed     int      `json:"installed"`
	Skipped       int      `json:"skipped"`
	Indeterminate int      `json:"indeterminate"`
	Missed        int      `json:"missed,omitempty"` // installed, but not at the node that the fault is for
	Healed        int      `json:"healed"`
	NotHealed     int      `json:"not_healed"`
	Reasons       []string `json:"reasons,omitempty"` // of what did not go well
	Verdict       Verdict  `json:"verdict"`           // Harness, Inconclusive or Pass
	Title         string   `json:"title,omitempty"`   // what it did, where nobody knows whether that is what its name says
}

// Verdict is the answer of a run, or of one checker.
type Verdict string

// The verdicts, strongest first.
const (
	Violation    Verdict = "violation"    // a checker proved that the history, or an invariant, is broken
	Harness      Verdict = "harness"      // the suite itself failed
	Unavailable  Verdict = "unavailable"  // safe, but a healthy quorum made no progress
	Inconclusive Verdict = "inconclusive" // a budget ran out, or the run proved nothing
	Pass         Verdict = "pass"
)

// verdicts are all of them, the strongest first, with what a process answers and what each says of the system under
// test.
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

// rank is the verdict's place among them; what is no verdict at all counts as Harness.
func (v Verdict) rank() int {
	for i, known := range verdicts {
		if v == known.verdict {
			return i
		}
	}
	return Harness.rank()
}

// Meaning is what a verdict says of the system under test, in words.
func (v Verdict) Meaning() string { return verdicts[v.rank()].meaning }

// ExitCode is what a process answers with.
func (v Verdict) ExitCode() int { return verdicts[v.rank()].exitCode }

// Compare orders verdicts, the strongest first.
func Compare(a, b Verdict) int { return cmp.Compare(a.rank(), b.rank()) }

// Worst is the strongest of the verdicts: in a run, and in a series of runs, a weaker one never
// hides a stronger one.
func Worst(first Verdict, rest ...Verdict) Verdict {
	worst := first
	for _, v := range rest {
		if v.rank() < worst.rank() {
			worst = v
		}
	}
	return worst
}
