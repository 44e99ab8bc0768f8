package failure

import (
	"regexp"
	"slices"

	"coup/checker"
	"coup/checker/record"
)

// A verdict lists only the first few anomalies of a checker, and counts the others. Those are classified too, because a
// known failure would otherwise cover any other bug that shows later.

// omitted is the index of a symptom that the verdict only counts.
const omitted = -1

// unclassified follows the checker's name in the signature of the anomalies that it did not even describe.
const unclassified = ": unclassified anomalies"

// expand returns the symptom of a reason, if it is one, and those of the anomalies that it stands for.
func expand(index int, r record.Reason, nodes []string) (all []*symptom) {
	for _, one := range r.Omitted {
		if one.Checker == "" {
			one.Checker = r.Checker
		}
		all = append(all, expand(omitted, one, nodes)...)
	}
	if !IsSymptom(r) {
		return all
	}
	s := classify(index, r, nodes)
	if s.role == summary {
		if s.count = max(0, s.count-len(r.Omitted)); s.count > 0 {
			s.anomaly, s.headline = r.Checker+unclassified, "There were too many anomalies to tell whether all are known"
		}
	}
	return append(all, s)
}

// mergeOmitted keeps only the earliest of the omitted symptoms that are alike, which then counts for all of them.
// Messages are alike only if the log patterns of the same entries match them.
func mergeOmitted(symptoms []*symptom, known []checker.KnownFailure) (kept []*symptom) {
	var patterns []*regexp.Regexp
	for _, k := range known {
		if pattern, err := regexp.Compile(logPattern(k)); err == nil && k.Log != "" {
			patterns = append(patterns, pattern)
		}
	}
	type kind struct {
		checker, signature string
		suspect            *fault
		former             former
		matches            string
	}
	matches := func(s *symptom) (all string) {
		for _, pattern := range patterns {
			if (s.hasOwnMessage() || s.isSkewWithSQL()) && slices.ContainsFunc(s.evidence(), pattern.MatchString) {
				all += pattern.String() + "\n"
			}
		}
		return all
	}
	listedSkews := map[[2]string]bool{}
	for _, s := range symptoms {
		if s.index != omitted && s.isSkewWithSQL() {
			listedSkews[[2]string{s.Rule, matches(s)}] = true
		}
	}
	earliest := map[kind]*symptom{}
	for _, s := range symptoms {
		k := kind{s.Checker, s.signature(), s.suspect(), s.former, matches(s)}
		switch first := earliest[k]; {
		case s.index != omitted:
			kept = append(kept, s)
		case listedSkews[[2]string{s.Rule, k.matches}]: // the listed example stands for it
		case first == nil:
			earliest[k], kept = s, append(kept, s)
		case s.at < first.at:
			s.count += first.count
			*first = *s
		default:
			first.count += s.count
		}
	}
	return kept
}
