package batch

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/format"
	"coup/internal/judge/outcome"
	"coup/internal/results/failurerecord"
)

// unresolved returns Report.Unresolved for the round that began at a time.
func (b Batch) unresolved(round time.Time) (reasons []record.Reason) {
	if b.Results == "" {
		return nil
	}
	rec, _ := failurerecord.Load(b.Results) // update reports errors
	for _, e := range rec.Entries {
		showed := !e.Last.At.Before(round) // then it counts by itself
		if e.Fixed != nil || e.CommandOnly() || showed || !b.answersFor(e) {
			continue
		}
		if why := whyUnresolved(e.Reproducer); why != "" {
			reasons = append(reasons, record.Reason{Verdict: record.Inconclusive, Checker: checker.NameRun,
				Waiver: waiverOf(e.Failure(), rec.Evidence(e)),
				Text: fmt.Sprintf("The open failure %q of %s did not show, but %s.", e.Failure().Signature, e.System.Name,
					why)})
		}
	}
	return reasons
}

// answersFor reports whether the batch must account for a failure: one that is not listed, and that it should replay.
// So it must for one that a cell has found under settings which the profile has lost since.
func (b Batch) answersFor(e *failurerecord.Entry) bool {
	own, fits := b.cellFor(e)
	if fits {
		return own.Expect == "" && own.Missing == "" && e.Failure().Known == "" && slices.ContainsFunc(b.Cells, own.same)
	}
	ofSystem := func(c Cell) bool { return c.Subject.System == e.System }
	lists := func(c Cell) bool { return ofSystem(c) && outcome.LinkOf(e.Failure(), c.allKnown()) != "" }
	return e.Reproducer.Cell != nil && e.Reproducer.Exists() && slices.ContainsFunc(b.Cells, ofSystem) &&
		!slices.ContainsFunc(b.whole(), lists)
}

// whyUnresolved returns, as a clause, why a failure must be assumed to exist still. It returns "" if its latest replay
// has passed on a new build, or if the user has deleted its reproducer.
func whyUnresolved(p failurerecord.Reproducer) string {
	switch {
	case !p.Exists() && (p.Problem == "" || !p.Replayed.At.IsZero()):
		return ""
	case p.Problem != "":
		return "it could not be replayed: " + strings.TrimSuffix(p.Problem, ".")
	case p.Passes > 0:
		return ""
	case p.Misses > 0:
		return "it has been replayed only on builds that have its bug"
	}
	return "no replay of it has passed yet"
}

// waiverOf says how to make a batch pass in spite of an open failure. evidence may be empty.
func waiverOf(f checker.Failure, evidence string) string {
	waiver := fmt.Sprintf("list it under `[[cells.known_failures]]` with `signature = %q` and a `link`", f.Signature)
	if evidence != "" {
		waiver += ", or forget it with `rm -r " + format.Quote(evidence) + "`"
	}
	return waiver
}
