package batch

import (
	"cmp"
	"strings"

	"coup/checker"
	"coup/internal/campaign"
	"coup/internal/run/rundir"
)

const classReplay = "replay"

// Outcome returns the outcome of the batch. It has a part for each cell, and one for each unlisted failure that only a
// replay showed.
func (r Report) Outcome() campaign.Outcome {
	class := func(c Cell) string { return strings.TrimSuffix("cell."+c.Subject.System.Name, ".") }
	var parts []campaign.Outcome
	reported := map[[2]string]bool{} // by signature and verdict
	for _, c := range r.Cells {
		parts = append(parts, campaign.Outcome{Class: class(c.Cell), Name: c.Name, Verdict: c.Verdict,
			Accepted: c.AsExpected(), Took: c.Took, Note: c.known(), Reasons: c.Reasons[:min(len(c.Reasons), mostReasons)]})
		for _, f := range c.Test.Unlisted() {
			if !c.AsExpected() && checker.Worst(c.Verdict, f.Verdict) == c.Verdict {
				reported[[2]string{f.Signature, string(f.Verdict)}] = true
			}
		}
	}
	for _, c := range r.Undone {
		parts = append(parts, campaign.Outcome{Class: class(c), Name: c.Name, Verdict: checker.Inconclusive,
			Reasons: []string{cmp.Or(c.Missing, "It was not run.")}})
	}
	for _, replay := range r.Replays {
		for _, f := range replay.Test.Unlisted() {
			if key := [2]string{f.Signature, string(f.Verdict)}; !reported[key] {
				reported[key] = true
				parts = append(parts, campaign.Outcome{Class: classReplay, Name: f.Signature, Verdict: f.Verdict,
					Took: replay.Took, Reasons: []string{f.Title}})
			}
		}
	}
	return campaign.Combine(len(r.Undone) == 0, parts...)
}

// checkedIn returns Result.Checked for the results directory of a cell.
func checkedIn(results string) (summaries []string) {
	_, verdict, _ := rundir.LatestVerdict(results) // without one, nothing is claimed
	for _, c := range verdict.Checkers {
		ofHistory := c.Name == checker.NameLinearizability || c.Name == checker.NameObjects ||
			c.Name == checker.NameConsistency
		if ofHistory && c.Verdict == checker.Pass && !c.Skipped {
			summaries = append(summaries, c.Summary)
		}
	}
	return summaries
}
