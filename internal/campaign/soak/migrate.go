package soak

import (
	"regexp"
	"slices"

	"coup/checker"
	"coup/checker/record"
	facts "coup/checker/record"
)

// migrate adds what a record of schema 1 lacks. Its reasons have no Gap, so this is the one place that reads their
// sentences, which can no longer change.
func (r *soakFile) migrate() {
	if r.Schema > 1 {
		return
	}
	if r.Ended != nil {
		markFormerGaps(r.Ended.Findings, nil)
	}
	if w := r.Window; w != nil {
		w.Tested = w.Took
		markFormerGaps(w.Report.Reasons, w.Report.Coverage.Holes)
	}
}

var (
	formerUnfinished = regexp.MustCompile(`^(Interrupted |The run (was cut short|was interrupted|never reached)|` +
		`The last line of )|has lost \d+ of its|the run was interrupted\.$`)
	formerFailure = regexp.MustCompile(`, was not proven active: | ever changed anything`)
)

func markFormerGaps(reasons []record.Reason, holes []string) {
	for i, r := range reasons {
		switch {
		case r.Verdict != record.Inconclusive || formerFailure.MatchString(r.Text):
		case r.Checker == checker.NameCoverage && (r.More > 0 || slices.Contains(holes, r.Text)):
			reasons[i].Gap = facts.GapCoverage
		case formerUnfinished.MatchString(r.Text):
			reasons[i].Gap = facts.GapUnfinished
		}
	}
}
