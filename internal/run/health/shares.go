package health

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"coup/history"
	"coup/internal/format"
	"coup/internal/judge/requests"
	"coup/workload"
)

const (
	// minTolerated is the share of failures that is tolerated of an operation that never failed in the baseline.
	minTolerated = 0.15
	// maxChance bounds the probability that one test reports a system whose share is tolerated.
	maxChance = 1e-5
	// Debts are in successes. Without failures in the baseline, two failures in close succession make a node suspect.
	suspectDebt = 8
	maxDebt     = 24
	// maxProbation bounds the time that a suspect must go without a relapse. Failures may come in waves.
	maxProbation = 5 * time.Second
	// trialsAfterRefusal is the number of requests with which a place is tested once its node has refused one. The next
	// fault may otherwise come before any key has succeeded twice.
	trialsAfterRefusal = 16
	// rareShare is the highest share of failures in the baseline at which a single refusal is a sign of trouble.
	rareShare = 0.05
	// maxSamples is the number of keys among which the probe alternates, in case the rate of each is limited.
	maxSamples = 7
	// maxQuoted is the length at which the text of an error is truncated.
	maxQuoted = 300
)

// An operation is a type of request that has its own share of failures.
type operation struct {
	f                        history.F
	changes, follower, lease bool
}

// A place is an operation at one node.
type place struct {
	operation
	node string
}

// An access is the reads or the changes of one node.
type access struct {
	node    string
	changes bool
}

func (p place) access() access { return access{p.node, p.changes} }

type count struct{ failed, all int }

func (c count) plus(o count) count { return count{c.failed + o.failed, c.all + o.all} }
func (c count) share() float64     { return float64(c.failed) / float64(max(c.all, 1)) }

// highestShare returns the upper end of Wilson's interval for the true share, at three standard deviations.
func (c count) highestShare() float64 {
	const z = 3.0
	failed := float64(c.failed)
	return (failed + z*z/2 + z*math.Sqrt(failed*(1-c.share())+z*z/4)) / (float64(c.all) + z*z)
}

// A share follows the failures at one place since the latest fault. It is a CUSUM test: each success pays one unit of
// debt, and each failure adds so much that the debt grows exactly if more than the tolerated share fails.
//
// A failure counts only between two successes on its key. A follower, a former leader and a node that does not hold
// the key therefore have none. A key that only fails is a matter of the duty Accept.
type share struct {
	place
	keys    map[string]*failures // of the keys that have succeeded: those since the latest success
	samples []sample
	served  time.Duration // the latest success

	debt        float64
	suspect     bool          // the debt has reached suspectDebt, and is not paid yet
	first, last time.Duration // of the failures that made it suspect
	refused     bool          // any request has failed
	probed      bool
	trials      int    // the requests that it has yet to get, because its access is doubted
	slow        count  // at the lowest rate of the current check
	err         string // the latest
}

type failures struct {
	count, slow int
	first, last time.Duration
}

// A sample is a request that has succeeded.
type sample struct {
	workload.Op
	key  string
	sent time.Duration // when the probe last used it
}

// shares holds the obligations of the duty BeReliable.
type shares struct {
	expected  []string
	baseline  map[operation]count
	tolerated map[operation]float64 // nil until the baseline has ended

	byPlace     map[place]*share
	doubted     map[access]bool
	all         []*share      // in the order of their first success
	lastFailure time.Duration // of any suspect
	slowFrom    time.Duration // when the current check reached its lowest rate
}

func newShares(expected []string) shares {
	return shares{expected: expected, baseline: map[operation]count{}, byPlace: map[place]*share{},
		doubted: map[access]bool{}}
}

func (t *shares) endBaseline() {
	if t.tolerated != nil {
		return
	}
	for _, s := range t.all { // these failures have had no time for their second success
		for _, pending := range s.keys {
			t.baseline[s.operation] = t.baseline[s.operation].plus(count{pending.count, pending.count})
			*pending = failures{}
		}
	}
	var overall count
	for _, c := range t.baseline {
		overall = overall.plus(c)
	}
	t.baseline[operation{}] = overall
	t.tolerated = map[operation]float64{}
	for o, c := range t.baseline {
		t.tolerated[o] = min(minTolerated+2*c.share(), (1+c.share())/2)
	}
	if overall.failed > 0 { // a short baseline may have been lucky
		t.tolerated[operation{}] = max(t.tolerated[operation{}], overall.highestShare())
	}
}

// tolerance is at least that of all operations together, since a short baseline has few requests of each.
func (t *shares) tolerance(o operation) float64 { return max(t.tolerated[o], t.tolerated[operation{}]) }

// failsRarely reports whether the baseline has ended, and had next to no failures.
func (t *shares) failsRarely() bool {
	return t.tolerated != nil && t.tolerated[operation{}] <= minTolerated+2*rareShare
}

// doubt reports a refusal. It counts once after each fault, and only if the node has served any request since then.
func (t *shares) doubt(of access) {
	if t.doubted[of] || !slices.ContainsFunc(t.all, func(s *share) bool { return s.node == of.node }) {
		return
	}
	t.doubted[of] = true
	for _, s := range t.all {
		if s.access() == of {
			s.trials = trialsAfterRefusal
		}
	}
}

func (t *shares) reset() {
	clear(t.byPlace)
	clear(t.doubted)
	t.all = nil
}

// begin starts a check, in which each place owes the successes of its scope. The final one needs no trials.
func (t *shares) begin(scope Scope) {
	t.slowFrom = workload.Never
	if scope.Final {
		clear(t.doubted)
	}
	for _, s := range t.all {
		s.debt = max(s.debt, float64(scope.Successes))
		s.probed = scope.Successes > 0
		if scope.Final {
			s.trials = 0
		}
		s.slow = count{}
		for _, pending := range s.keys {
			pending.slow = 0
		}
	}
}

func (t *shares) add(request workload.Op, op *history.Op, key string) {
	at := place{operation{op.F, requests.Changes(op), request.FollowerRead(), request.Lease}, op.Asked}
	s := t.byPlace[at]
	if s == nil && op.Outcome == history.OK {
		s = &share{place: at, served: op.Return, keys: map[string]*failures{}}
		if t.doubted[at.access()] {
			s.trials = trialsAfterRefusal
		}
		t.byPlace[at] = s
		t.all = append(t.all, s)
	}
	if s == nil {
		return
	}
	if request.Process < requests.FirstRepeatProcess { // the probe's own requests are counted in next
		s.trials = max(s.trials-1, 0)
	}
	if !requests.Refused(op) && s.first == 0 && !s.serves(op.Invoke) { // one outage has limits of its own
		clear(s.keys)
		s.first = op.Invoke
		s.last = op.Invoke
	}
	s.refused = s.refused || requests.Refused(op)
	switch pending := s.keys[key]; {
	case pending == nil && op.Outcome == history.OK:
		s.keys[key] = new(failures)
		s.served = op.Return
		s.remember(request, key, false)
		if !s.refused { // then no failure is left out, so this success may count too
			s.debt = max(s.debt-1, 0)
		}
	case pending == nil:
	case !requests.Refused(op):
		s.served = op.Return
		s.remember(request, key, pending.count > 0)
		t.charge(s, *pending, op.Invoke)
		*pending = failures{}
	case requests.IsExpected(op.Error, t.expected) && requests.ReportsLoad(op.Error):
		t.charge(s, failures{}, op.Invoke)
	default:
		pending.count++
		if op.Invoke >= t.slowFrom {
			pending.slow++
		}
		pending.first = cmp.Or(pending.first, op.Invoke)
		pending.last = op.Return
		s.err = op.Error
	}
}

// charge counts a success, and the failures of its key that preceded it.
func (t *shares) charge(s *share, f failures, invoked time.Duration) {
	c := count{f.count, f.count + 1}
	if t.tolerated == nil {
		t.baseline[s.operation] = t.baseline[s.operation].plus(c)
		return
	}
	if invoked >= t.slowFrom {
		s.slow = s.slow.plus(count{f.slow, f.slow + 1})
	}
	tolerated := t.tolerance(s.operation)
	s.debt += float64(f.count)*(1-tolerated)/tolerated - 1
	s.debt = min(max(s.debt, 0), maxDebt)
	s.suspect = s.suspect && s.debt > 0
	if f.count == 0 || s.debt < suspectDebt {
		return
	}
	if s.first == 0 || f.first > s.last+2*maxProbation {
		s.first = f.first
	}
	s.suspect = true
	s.last = max(s.last, f.last)
	t.lastFailure = max(t.lastFailure, f.last)
}

// serves reports whether the place has succeeded lately. Otherwise the node's role may have changed. The longer it has
// been suspect, the rarer its successes may be.
func (s *share) serves(now time.Duration) bool {
	return now-s.served <= requests.ServingTime+min(s.last-s.first, 2*maxProbation)
}

// remember keeps a request as a sample. Those of a suspect give way only to keys that have failed.
func (s *share) remember(request workload.Op, key string, failed bool) {
	full := len(s.samples) == maxSamples
	if full && s.suspect && !failed || slices.ContainsFunc(s.samples, func(o sample) bool { return o.key == key }) {
		return
	}
	if full {
		s.samples = slices.Delete(s.samples, 0, 1)
	}
	s.samples = append(s.samples, sample{Op: request, key: key})
}

// owed returns the place to probe, or nil. It prefers a suspect.
func (t *shares) owed(nodes []string, now time.Duration) (found *share) {
	if t.tolerated == nil {
		return nil
	}
	for _, s := range t.all {
		switch {
		case !s.serves(now) || !slices.Contains(nodes, s.node):
		case s.suspect && (s.probed || now < s.last+maxProbation), now < s.last+min(s.last-s.first, maxProbation):
			return s
		case found == nil && (s.probed && s.debt > 0 || s.trials > 0):
			found = s
		}
	}
	if t.slowFrom != workload.Never { // a lucky series does not make up for the failures at the lowest rate
		if s, e := t.worst(); e.chance() < 1 && now < t.lastFailure+2*maxProbation && slices.Contains(nodes, s.node) {
			return s
		}
	}
	return found
}

// next returns the sample that has rested longest, if that is long enough.
func (s *share) next(now, pause time.Duration) (workload.Op, bool) {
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

// An excess compares a number of failures with the tolerated one.
type excess struct {
	count
	tolerated float64
	what      string // names the requests
}

func (e excess) plus(c count, share float64) excess {
	return excess{e.count.plus(c), e.tolerated + float64(c.all)*share, e.what}
}

// chance returns Chernoff's bound on the probability of so many failures, if their true share is the tolerated one.
func (e excess) chance() float64 {
	failed, all := float64(e.failed), float64(e.all)
	if e.failed < requests.MinTries || failed <= e.tolerated {
		return 1
	}
	exponent := failed * math.Log(e.tolerated/failed)
	if succeeded := all - failed; succeeded > 0 {
		exponent += succeeded * math.Log((all-e.tolerated)/succeeded)
	}
	return math.Exp(exponent)
}

// worst returns the place with the most failures at the lowest rate, or nil. The excess is its own or that of all
// places together, whichever is less likely.
func (t *shares) worst() (*share, excess) {
	if len(t.all) == 0 {
		return nil, excess{}
	}
	worst := slices.MaxFunc(t.all, func(a, b *share) int { return a.slow.failed - b.slow.failed })
	own := excess{what: fmt.Sprintf("%s requests at %s", worst.f, worst.node)}
	own = own.plus(worst.slow, t.tolerance(worst.operation))
	overall := excess{what: "requests"}
	for _, s := range t.all {
		overall = overall.plus(s.slow, t.tolerance(s.operation))
	}
	if overall.chance() < own.chance() {
		return worst, overall
	}
	return worst, own
}

func (t *shares) undecided() bool {
	_, found := t.worst()
	return maxChance <= found.chance() && found.chance() < 1
}

// failing describes the failures at the lowest rate, if chance cannot explain them.
func (t *shares) failing() (node, description string) {
	worst, found := t.worst()
	if found.chance() >= maxChance {
		return "", ""
	}
	return worst.node, fmt.Sprintf("%d of %d %s failed, and %.0f may. The last error: %s", found.failed, found.all,
		found.what, found.tolerated, format.Readable(format.Truncate(cmp.Or(worst.err, "no response"), maxQuoted)))
}
