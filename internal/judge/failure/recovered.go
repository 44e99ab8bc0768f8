package failure

import (
	"cmp"
	"time"

	"coup/checker/record"
	"coup/history"
)

// aftermath is how long a node may go on serving after a crash message that is about to stop it.
const aftermath = time.Second

// dateRecoveries finds out when the node of each crash and broken invariant served again, and when each outage began.
// An outage without a time describes the end of the run, and so belongs to the last one that has a time.
func dateRecoveries(symptoms []*symptom, ops []history.Op) {
	var lastOutage time.Duration
	for _, s := range symptoms {
		if s.Verdict == record.Unavailable && s.since != record.Never {
			lastOutage = max(lastOutage, s.since)
		}
	}
	for _, s := range symptoms {
		s.stopped = cmp.Or(s.since, lastOutage, record.Never)
		if s.role > invariant || s.at == record.Never {
			continue
		}
		for i := range ops {
			op := &ops[i]
			if op.Outcome == history.OK && op.Invoke > s.at+aftermath && (len(s.nodes) == 0 || op.Node == s.nodes[0]) {
				s.served = op.Return
				break
			}
		}
	}
}

// recoveredBefore reports whether the node of s had served again before an outage began, which s thus cannot explain.
func (s *symptom) recoveredBefore(outage *symptom) bool {
	return s.served > 0 && s.served <= outage.stopped
}
