package failure

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"coup/checker"
	"coup/checker/record"
)

const (
	// onsetMargin is how long before its cause an outage may seem to begin. It is dated by the last success, which an
	// earlier, harmless fault may have followed.
	onsetMargin = 5 * time.Second
	// quoteTime is how long a node may take to repeat the message of a crash in its other logs.
	quoteTime = 2 * time.Second
	// minQuote is the length from which a message is unlikely to occur in another by chance.
	minQuote = 12
)

// onset returns when a symptom began, or record.Never if that is unknown.
func (s *symptom) onset() time.Duration {
	if s.role == outage || s.role == partial {
		return min(s.stopped, s.at)
	}
	return s.at
}

// precedes reports whether an outage began too early to be a consequence of another symptom or of its suspect.
func (s *symptom) precedes(other *symptom) bool {
	earliest := min(other.onset(), cmp.Or(other.since, record.Never))
	if f := other.origin(); f != nil {
		earliest = min(earliest, f.begun)
	}
	return s.since > 0 && earliest != record.Never && s.since < earliest-onsetMargin
}

// isSameCrash reports whether one of two symptoms is a log line that quotes the other, or is quoted by it.
func (s *symptom) isSameCrash(other *symptom) bool {
	if s.Anomaly.Crash == nil || other.Anomaly.Crash == nil || !s.onlyLogged() && !other.onlyLogged() {
		return false
	}
	together := s.since-quoteTime <= other.at && other.since-quoteTime <= s.at
	return together && slices.Equal(s.nodes, other.nodes) && (s.quotes(other) || other.quotes(s))
}

func (s *symptom) quotes(other *symptom) bool {
	_, title, _ := strings.Cut(other.headline, ": ")
	return slices.ContainsFunc([]string{title, message(other.Anomaly.Crash.Line)}, func(text string) bool {
		return len(text) >= minQuote && strings.Contains(s.Anomaly.Crash.Line, text)
	})
}

// BySeverity returns a copy of failures in which violations precede outages.
func BySeverity(failures []checker.Failure) []checker.Failure {
	return slices.SortedStableFunc(slices.Values(failures),
		func(a, b checker.Failure) int { return record.Compare(a.Verdict, b.Verdict) })
}
