package failure

import (
	"cmp"
	"slices"
	"time"

	"coup/checker/record"
	"coup/history"
)

// dropLateSuspects ranks the suspects of each symptom again if the first of them came too late to have caused it. The
// symptom keeps its earlier ranking, because users have stored that cause.
func dropLateSuspects(symptoms []*symptom, ops []history.Op, faults []*fault) {
	for _, s := range symptoms {
		if s.firstStart || s.suspect() == nil {
			continue
		}
		established := s.establishedAt(ops, faults)
		if s.origin().begun <= established {
			continue
		}
		early := *s
		s.prior = new(*s)
		early.since, early.at = min(cmp.Or(s.since, s.onset()), established), established
		early.rank(faults)
		s.suspects, s.uncertain, s.damage, s.incomplete = early.suspects, early.uncertain, damage{}, nil
	}
}

// establishedAt returns the time from which a fault can no longer have caused a symptom, or record.Never.
func (s *symptom) establishedAt(ops []history.Op, faults []*fault) time.Duration {
	switch f := s.origin(); {
	case s.role == outage || s.role == partial:
		return s.outageEstablishedAt(ops, faults)
	case s.anomaly == staleValue && len(s.nodes) > 0 && f.onlyKills(s.nodes[0]) && s.at < f.injected:
		return f.begun - 1 // the node still responded, so the kill had not reached it
	}
	return record.Never
}

// onlyKills reports whether the fault did nothing but kill one node, at once.
func (f *fault) onlyKills(node string) bool {
	others := len(f.hits) + len(f.TriggerKills) + len(f.RestartedFirst) + len(f.Links) + len(f.Maintenance)
	return (f.cause == PowerLoss || f.cause == Kill) && slices.Equal(f.killed, []string{node}) && others == 0 &&
		!f.killsAfterWaiting()
}

func (s *symptom) outageEstablishedAt(ops []history.Op, faults []*fault) time.Duration {
	established := record.Never
	if s.since > 0 && s.since < s.at {
		established = s.since + min(onsetMargin, (s.at-s.since)/2)
	}
	if s.role != outage {
		return established
	}
	// A checker dates an outage from the end of its last excuse, but the cluster may have been stuck long before.
	var lastWrite time.Duration
	for i := range ops {
		if op := &ops[i]; op.Outcome == history.OK && op.Return <= s.stopped && record.IsChange(op) {
			lastWrite = max(lastWrite, op.Return)
		}
	}
	quiet := lastWrite // since then, no fault has been active
	for _, f := range faults {
		if lastWrite == 0 || quiet == record.Never {
			break
		}
		if due := quiet + onsetMargin; f.begun > due && triedToWrite(ops, due-onsetMargin/2, due) {
			return min(established, due)
		}
		quiet = max(quiet, f.cleared)
	}
	return established
}

func triedToWrite(ops []history.Op, from, to time.Duration) bool {
	return slices.ContainsFunc(ops, func(op history.Op) bool {
		return from <= op.Invoke && op.Invoke <= to && record.IsChange(&op)
	})
}

// priorCause returns the cause that a symptom had before dropLateSuspects, or "" if that has not changed.
func (s *symptom) priorCause(faults []*fault) string {
	if s.prior == nil || s.prior.cause(faults) == s.cause(faults) {
		return ""
	}
	return s.prior.cause(faults)
}
