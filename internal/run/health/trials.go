package health

import (
	"slices"
	"time"

	"coup/checker/requests"
	"coup/history"
	"coup/workload"
)

const (
	// trialsAfterRefusal is the number of requests with which a share is tested once its node has refused one. The next
	// fault may otherwise come before any key has succeeded twice.
	trialsAfterRefusal = 16
	// trialsAfterFault is the number that it gets in any case, if the check awaits a recovery. A node that fails half of
	// its requests may otherwise refuse none before the next fault.
	trialsAfterFault = 3
	// maxSamples is the number of keys among which the probe alternates, in case the rate of each is limited.
	maxSamples = 7
)

// An access is the reads or the changes of one node.
type access struct {
	node    string
	changes bool
}

// A target is a share of failures, with the requests that can test it.
type target struct {
	*requests.Share
	samples []sample
	probed  bool
	trials  int // the requests that it has yet to get
}

func (s *target) access() access { return access{s.Node, s.Changes} }

// A sample is a request that has succeeded.
type sample struct {
	workload.Op
	key  string
	sent time.Duration // when the probe last used it
}

// targets decides which shares of the ledger the probe tests, for the duty BeReliable.
type targets struct {
	shares  *requests.Shares
	byShare map[*requests.Share]*target
	doubted map[access]bool
}

func newTargets(shares *requests.Shares) targets {
	return targets{shares: shares, byShare: map[*requests.Share]*target{}, doubted: map[access]bool{}}
}

// doubt reports a refusal. It counts once after each fault, and only if the node has served any request since then.
func (t *targets) doubt(of access) {
	if t.doubted[of] || !slices.ContainsFunc(t.shares.All, func(s *requests.Share) bool { return s.Node == of.node }) {
		return
	}
	t.doubted[of] = true
	for _, s := range t.byShare {
		if s.access() == of {
			s.trials = trialsAfterRefusal
		}
	}
}

func (t *targets) reset() {
	clear(t.byShare)
	clear(t.doubted)
}

// begin starts a check, in which each share owes the successes of its scope. The final one needs no trials.
func (t *targets) begin(scope Scope) {
	t.shares.Measure(workload.Never)
	if scope.Final {
		clear(t.doubted)
	}
	for _, s := range t.byShare {
		s.Debt = max(s.Debt, float64(scope.Successes))
		s.probed = scope.Successes > 0
		if scope.Final {
			s.trials = 0
		}
	}
}

func (t *targets) add(request workload.Op, op *history.Op, key string) {
	share, recovered := t.shares.Add(op, key, request.FollowerRead)
	if share == nil {
		return
	}
	s := t.byShare[share]
	if s == nil {
		s = &target{Share: share, trials: trialsAfterFault}
		if t.doubted[s.access()] {
			s.trials = trialsAfterRefusal
		}
		t.byShare[share] = s
	}
	if request.Process < requests.FirstRepeatProcess { // the probe's own requests are counted in next
		s.trials = max(s.trials-1, 0)
	}
	if !requests.Refused(op) && s.Follows(key) {
		s.remember(request, key, recovered)
	}
}

// remember keeps a request as a sample. Those of a suspect give way only to keys that have failed.
func (s *target) remember(request workload.Op, key string, failed bool) {
	full := len(s.samples) == maxSamples
	if full && s.Suspect && !failed || slices.ContainsFunc(s.samples, func(o sample) bool { return o.key == key }) {
		return
	}
	if full {
		s.samples = slices.Delete(s.samples, 0, 1)
	}
	s.samples = append(s.samples, sample{Op: request, key: key})
}

// owed returns the target to probe, or nil. It prefers a suspect.
func (t *targets) owed(scope Scope, nodes []string, now time.Duration) (found *target) {
	if !t.shares.HasBaseline() {
		return nil
	}
	for _, share := range t.shares.All {
		s := t.byShare[share]
		failing := s.Failing
		switch {
		case !s.Serves(now) || !slices.Contains(nodes, s.Node):
		case s.Suspect && (s.probed || now < failing.To+requests.MaxProbation),
			now < failing.To+min(failing.To-failing.From, requests.MaxProbation):
			return s
		case found != nil:
		case s.probed && s.Debt > 0, s.trials > 0 && (scope.Recovered || t.doubted[s.access()]):
			found = s
		}
	}
	// A lucky series does not make up for the failures at the lowest rate.
	s, _ := t.shares.Excessive()
	if s != nil && now < t.shares.LastFailure+2*requests.MaxProbation && slices.Contains(nodes, s.Node) {
		return t.byShare[s]
	}
	return found
}

// next returns the sample that has rested longest, if that is long enough.
func (s *target) next(now, pause time.Duration) (workload.Op, bool) {
	s.probed = true
	oldest := &s.samples[0]
	for i := range s.samples {
		if s.samples[i].sent < oldest.sent {
			oldest = &s.samples[i]
		}
	}
	if pause > minPause && now < oldest.sent+maxSamples*pause {
		return workload.Op{}, false
	}
	oldest.sent = now
	s.trials = max(s.trials-1, 0)
	return oldest.Op, true
}
