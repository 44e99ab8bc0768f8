package checker

import (
	"fmt"
	"slices"
	"strings"

	"coup/checker/internal/hist"
)

// NameCrashPoints is the checker that reports the coverage of crash points, and failures of the first start.
const NameCrashPoints = "crash points"

// lastHits is how many hits a failed run names.
const lastHits = 4

// nameCrashHits adds, after the first reason of a failed run, the crash points that were hit before that failure
// appeared.
func (r *Report) nameCrashHits(evidence Evidence) {
	if r.Verdict != Violation && r.Verdict != Unavailable {
		return
	}
	first := r.Reasons[0]
	var hits []CrashHit
	for _, f := range evidence.Faults {
		hits = append(hits, f.CrashHits...)
	}
	hits = slices.DeleteFunc(hits, func(h CrashHit) bool { return first.At > 0 && h.At > first.At })
	if len(hits) == 0 || first.Checker == NameCrashPoints { // a failed first start names its own hit
		return
	}
	var names, repeats []string
	for _, h := range hits[max(0, len(hits)-lastHits):] {
		names = append(names, fmt.Sprintf("%s at %q (from %s)", h.Node, h.Point, hist.Time(h.At)))
		if h.Repeat != "" {
			repeats = append(repeats, fmt.Sprintf("To hit only that point of %s, use --faults '%s'", h.Node, h.Repeat))
		}
	}
	when := "before that"
	if first.At == 0 { // the failure has no time, so the hits may have come after it
		when = "in the run"
	}
	r.Reasons = slices.Insert(r.Reasons, 1, Reason{Verdict: r.Verdict, Checker: first.Checker, Details: repeats,
		Text: "The last crash points hit " + when + ": " + strings.Join(names, ", ") + ". To repeat all hits, run " +
			"`coup replay` on this run's directory; `coup bisect` finds those that matter."})
}
