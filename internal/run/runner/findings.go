package runner

import (
	"coup/checker/doubt"
	"coup/checker/record"
)

// stalledFailure returns the finding for a harness error that a stall of the machine may explain.
func stalledFailure(text string) record.Reason {
	return record.Reason{Verdict: record.Inconclusive, Checker: NameRun, Text: text, Doubt: doubt.Stalled}
}

// interruption returns the finding of a run that was interrupted. when completes its sentence.
func interruption(when string) record.Reason {
	return record.Reason{Verdict: record.Inconclusive, Checker: NameRun, Text: "Interrupted " + when + ".",
		Gap: record.GapUnfinished}
}
