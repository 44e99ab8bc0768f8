package progress

import (
	"coup/checker/internal/hist"
	"coup/checker/requests"
	"coup/history"
)

// leastChance is the probability below which chance does not explain the failures of a key.
const leastChance = 1e-5

// unlucky reports whether chance may explain why a key failed until it succeeded. Some key fails many times in a row if
// there are many keys, and the nodes refuse a large share of all requests, for example because of lock contention.
func unlucky(s *requests.Streak, ops []history.Op) bool {
	if !s.Ended || s.Key == "" {
		return false
	}
	span := s.Tried()
	sent, failed, keys := map[string]float64{}, map[string]float64{}, map[string]bool{}
	for _, op := range hist.Pointers(ops) {
		if op.F != s.Operation || op.Key == s.Key || op.Invoke < span.From || op.Invoke > span.To {
			continue
		}
		keys[op.Key] = true
		sent[op.Asked]++
		if op.Outcome != history.OK && op.Held == nil {
			failed[op.Asked]++
		}
	}
	chance := float64(len(keys))
	for _, try := range s.Tries {
		chance *= failed[try.Node] / max(1, sent[try.Node])
	}
	return chance >= leastChance
}
