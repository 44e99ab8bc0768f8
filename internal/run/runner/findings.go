package runner

import (
	"coup/checker"
	"coup/checker/record"
	"coup/internal/checker/doubt"
)

// stalledFailure returns the finding for a harness error that a stall of the machine may explain.
func stalledFailure(text string) checker.Reason {
	return checker.Reason{Verdict: checker.Inconclusive, Checker: NameRun, Text: text, Doubt: doubt.Stalled}
}

// interruption returns the finding of a run that was interrupted. when completes its sentence.
func interruption(when string) checker.Reason {
	return checker.Reason{Verdict: checker.Inconclusive, Checker: NameRun, Text: "Interrupted " + when + ".",
		Gap: record.GapUnfinished}
}
