package outcome

import (
	"fmt"
	"slices"
	"strings"

	"coup/checker"
	"coup/checker/record"
	"coup/internal/judge"
	"coup/internal/judge/failure"
)

// WithKnown returns the outcome of a test whose user has listed some failures. If the entries explain everything that
// went wrong, it is accepted. If it has also tested too little or left a doubt, it is inconclusive instead, and its
// first reason says why. A test that was accepted before keeps its verdict.
func (o Outcome) WithKnown(entries []checker.KnownFailure) Outcome {
	links := o.links(entries)
	if links == nil {
		return o
	}
	obstacles := o.obstacles(links)
	switch {
	case len(obstacles) == 0:
		o.Accepted = true
		o.Listed = links
	case !o.Accepted:
		o.Verdict = record.Inconclusive
		o.Reasons = slices.Concat(obstacles[:1], o.Reasons)
	}
	return o
}

// links returns the distinct links of the failures, or nil unless they are all known and nothing else has failed.
func (o Outcome) links(entries []checker.KnownFailure) (links []string) {
	if !o.failedOnlyByFailures() {
		return nil
	}
	for _, f := range o.AllFailures() {
		link := LinkOf(f, entries)
		if link == "" {
			return nil
		}
		if !slices.Contains(links, link) {
			links = append(links, link)
		}
	}
	return links
}

// failedOnlyByFailures reports whether the verdict would be no worse than inconclusive without the distinct failures.
func (o Outcome) failedOnlyByFailures() bool {
	if o.Searched { // it merges some causes of a signature, so only it can match them
		return o.Verdict == record.Pass
	}
	hasUngroupedSymptom := func(run Outcome) bool {
		return len(run.DistinctFailures) == 0 && slices.ContainsFunc(run.Reasons, failure.IsSymptom)
	}
	isHarnessError := func(r record.Reason) bool { return r.Verdict == record.Harness }
	failed := o.Verdict == record.Violation || o.Verdict == record.Unavailable
	return failed && !slices.ContainsFunc(o.Runs(), hasUngroupedSymptom) &&
		!slices.ContainsFunc(o.AllReasons(), isHarnessError)
}

// obstacles returns what keeps a test from passing although all its failures are known.
func (o Outcome) obstacles(links []string) []record.Reason {
	if o.Searched {
		return nil
	}
	obstacles := judge.BesideKnown(o.AllReasons())
	if why := o.Shortfall(); why != "" {
		text := fmt.Sprintf("All failures are known (%s), but too little was tested besides them: %s.",
			strings.Join(links, ", "), why)
		if o.Kind == Run && !o.Interrupted {
			text += " Set keep-going = true to continue after them."
		}
		obstacles = append(obstacles, record.Reason{Verdict: record.Inconclusive, Text: text})
	}
	return obstacles
}

// LinkOf returns the link that a failure has from its own run, or else from one of the entries, or else "".
func LinkOf(f checker.Failure, entries []checker.KnownFailure) string {
	if f.Known != "" {
		return f.Known
	}
	labeled := []checker.Failure{f}
	failure.Label(labeled, entries)
	return labeled[0].Known
}
