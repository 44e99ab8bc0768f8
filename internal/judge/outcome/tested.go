package outcome

import (
	"fmt"
	"slices"
	"time"

	"coup/checker/progress"
	"coup/checker/record"
	"coup/internal/format"
)

// EnoughShare is the part of its duration that a test must have lasted to be accepted with known failures. Without it,
// one short cluster that happened to miss the known failure would suffice.
const EnoughShare = 4

// Untested returns why a test that failed cannot have reached a known failure, or "" if it can have.
func (o Outcome) Untested() string {
	const unserved = "no operation succeeded"
	injected := func(row progress.CoverageRow) bool { return row.Windows > 0 }
	switch {
	case (o.Kind == Run || o.Kind == Soak) && o.Stats.OK == 0:
		return unserved
	case len(o.Coverage.Rows) > 0 && !slices.ContainsFunc(o.Coverage.Rows, injected):
		return "no fault was injected"
	}
	for _, run := range o.Runs() {
		if run.Verdict == o.Verdict && run.Stats.OK == 0 {
			return fmt.Sprintf("%s with seed %d", unserved, run.Seed)
		}
	}
	return ""
}

// Shortfall returns why a test has tested too little besides its known failures, or "" if it has tested enough.
func (o Outcome) Shortfall() string {
	untested := o.Untested()
	switch {
	case o.Interrupted: // without the failure, it would not have passed either
		return "it was interrupted"
	case untested != "":
		return untested
	case o.Kind == Sweep:
		return o.seedsCutShort()
	case o.Lasted < o.Planned/EnoughShare:
		return fmt.Sprintf("it ended after %s of %s", format.Time(o.Lasted), format.Time(o.Planned))
	}
	return ""
}

// seedsCutShort says how many seeds of a sweep tested too little. It returns "" if the others had enough of its time.
func (o Outcome) seedsCutShort() string {
	var total, tested time.Duration
	short := 0
	for _, run := range o.Parts {
		total += run.Took
		if run.Verdict == record.Pass || run.Shortfall() == "" {
			tested += run.Took
		} else {
			short++
		}
	}
	if tested >= total/EnoughShare {
		return ""
	}
	return fmt.Sprintf("%d of %s ended early or had no fault", short, format.Of(len(o.Parts), "seed"))
}
