package record

import (
	"cmp"
	"time"
)

// A Reason explains why a verdict is not Pass.
type Reason struct {
	Verdict Verdict `json:"verdict"`
	Checker string  `json:"checker"` // name of the checker that found it
	Text    string  `json:"text"`    // one sentence, with the relevant numbers
	// Anomaly holds the facts of a violation or an outage.
	Anomaly *Anomaly `json:"anomaly,omitempty"`
	// Rule names the violated invariant, such as I9, and is empty if the checker has only one. At is when the violation
	// appeared, since the run began, or 0 if that is unknown.
	Rule    string        `json:"rule,omitempty"`
	At      time.Duration `json:"at_ns,omitempty"`
	Details []string      `json:"details,omitempty"` // additional lines of explanation
	// Doubt is the ID of the rule that made a failure inconclusive, as listed in docs/reference/rules.md.
	Doubt string `json:"doubt,omitempty"`
	// Waiver says, as an imperative clause, how to accept an inconclusive reason. Its parts between backquotes are code.
	// It is empty if only another run can settle the matter.
	Waiver string `json:"waiver,omitempty"`
	// Gap is set if the reason says only that too little was tested: it is "coverage" or "unfinished".
	Gap string `json:"gap,omitempty"`
	// Hint says what to rule out in the test's setup before blaming the system. It is empty if nothing points there.
	Hint string `json:"hint,omitempty"`
	// Proof lists operations that suffice to show the violation, if there are few enough.
	Proof   []Operation `json:"proof,omitempty"`
	Drawing string      `json:"drawing,omitempty" text:"whole"` // SVG of a cycle of transactions
	// Page is the file name of a visualization of the counterexample, in the directory for such pages.
	Page string `json:"page,omitempty"`
	// In is the directory of the run that showed the problem, relative to the directory of a series of runs.
	In string `json:"in,omitempty"`
	// More is the number of omitted reasons that this one summarizes, or 0 for an ordinary reason.
	More int `json:"more,omitempty"`
	// Omitted holds the anomalies that this reason stands for, as far as they were described, so that each can be
	// assigned to a failure. It is not stored.
	Omitted []Reason `json:"-"`
}

// The values of Reason.Gap. Further testing can make up only for such a reason. Any other one stays in the verdict.
const (
	GapCoverage   = "coverage"   // too few injections or operations; the counts of several runs add up
	GapUnfinished = "unfinished" // the run ended early
)

// An Operation is one operation of a counterexample. To is 0 if there was no response.
type Operation struct {
	Text string        `json:"text"` // the process, the operation and the node
	From time.Duration `json:"from_ns"`
	To   time.Duration `json:"to_ns,omitempty"`
}

// A Verdict is the overall result of a run or of one checker.
type Verdict string

// The verdicts, most severe first.
const (
	Violation    Verdict = "violation"    // the system provably violated its model or an invariant
	Harness      Verdict = "harness"      // coup itself failed
	Unavailable  Verdict = "unavailable"  // no safety violation, but a healthy quorum made no progress
	Inconclusive Verdict = "inconclusive" // a failure is in doubt, or too little was tested or checked
	Pass         Verdict = "pass"
)

// verdicts lists the verdicts, most severe first, with their exit codes and meanings.
var verdicts = []struct {
	verdict  Verdict
	exitCode int
	meaning  string
}{
	{Violation, 1, "the system violated a guarantee"},
	{Harness, 255, "coup or the test's setup failed, so this run proves nothing"},
	{Unavailable, 3, "no violation was found, but a healthy cluster made no progress"},
	{Inconclusive, 2, "the test neither passed nor proved a failure"},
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

// Decide returns the verdict that some reasons give: the most severe of theirs, or Pass if there are none.
func Decide(reasons []Reason) Verdict {
	verdict := Pass
	for _, r := range reasons {
		verdict = Worst(verdict, r.Verdict)
	}
	return verdict
}
