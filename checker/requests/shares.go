package requests

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"time"

	"coup/checker/record"
	"coup/history"
	"coup/internal/format"
)

const (
	// minTolerated is the share of failures that is tolerated of an operation that never failed in the baseline.
	minTolerated = 0.15
	// maxChance bounds the probability that one test reports a system whose share is tolerated.
	maxChance = 1e-5
	// Debts are in successes. Without failures in the baseline, two failures in close succession make a node suspect.
	suspectDebt = 8
	maxDebt     = 24
	// MaxProbation bounds the time that a suspect must go without a relapse. Failures may come in waves.
	MaxProbation = 5 * time.Second
	// rareShare is the highest share of failures in the baseline at which a single refusal is a sign of trouble.
	rareShare = 0.05
	// MaxQuoted is the length at which the text of an error is truncated.
	MaxQuoted = 300
)

// An operation is a type of request that has its own share of failures.
type operation struct {
	F                        history.F
	Changes, follower, lease bool
}

// A place is an operation at one node.
type place struct {
	operation
	Node string
}

type count struct{ failed, all int }

func (c count) plus(o count) count { return count{c.failed + o.failed, c.all + o.all} }
func (c count) share() float64     { return float64(c.failed) / float64(max(c.all, 1)) }

// highestShare returns the upper end of Wilson's interval for the true share, at three standard deviations.
func (c count) highestShare() float64 {
	const z = 3.0
	failed := float64(c.failed)
	return (failed + z*z/2 + z*math.Sqrt(failed*(1-c.share())+z*z/4)) / (float64(c.all) + z*z)
}

// A Share follows the failures of one operation at one node since the latest fault. It is a CUSUM test: each success
// pays one unit of debt, and each failure adds so much that the debt grows exactly if more than the tolerated share
// fails.
//
// A failure counts only between two successes on its key. A follower, a former leader and a node that does not hold
// the key therefore have none. A key that only fails has a [Streak] instead.
type Share struct {
	place
	Debt    float64
	Suspect bool        // the debt has reached suspectDebt, and is not paid yet
	Failing record.Span // of the failures that made it suspect
	Error   string      // the latest

	keys     map[string]*failures // of the keys that have succeeded: those since the latest success
	served   time.Duration        // the latest success
	refused  bool                 // any request has failed
	measured count
}

type failures struct {
	count, measured int
	first, last     time.Duration
}

// Shares holds the obligations to be about as reliable as in the baseline.
type Shares struct {
	// All is in the order of their first success.
	All []*Share
	// LastFailure is that of any suspect.
	LastFailure time.Duration

	expected  []string
	baseline  map[operation]count
	tolerated map[operation]float64 // nil until the baseline has ended
	byPlace   map[place]*Share
	from      time.Duration // see Measure
}

func newShares(expected []string) Shares {
	return Shares{expected: expected, baseline: map[operation]count{}, byPlace: map[place]*Share{}}
}

// HasBaseline reports whether the baseline has ended.
func (t *Shares) HasBaseline() bool { return t.tolerated != nil }

// Inherit takes the baseline of an earlier run.
func (t *Shares) Inherit(earlier *Shares) { t.tolerated = earlier.tolerated }

// EndBaseline makes the requests so far the baseline, unless there is one already.
func (t *Shares) EndBaseline() {
	if t.tolerated != nil {
		return
	}
	for _, s := range t.All { // these failures have had no time for their second success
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
func (t *Shares) tolerance(o operation) float64 { return max(t.tolerated[o], t.tolerated[operation{}]) }

// FailsRarely reports whether the baseline has ended, and had next to no failures.
func (t *Shares) FailsRarely() bool {
	return t.tolerated != nil && t.tolerated[operation{}] <= minTolerated+2*rareShare
}

// Reset forgets all failures, because a fault explains them.
func (t *Shares) Reset() {
	clear(t.byPlace)
	t.All = nil
}

// Measure starts the count that [Shares.Excessive] judges, with the requests that are invoked from a given time on.
func (t *Shares) Measure(from time.Duration) {
	t.from = from
	for _, s := range t.All {
		s.measured = count{}
		for _, pending := range s.keys {
			pending.measured = 0
		}
	}
}

// Add takes a request without an excuse, with the result of [Ledger.LatestKey]. It returns the request's share, or nil
// if that has never succeeded, and whether the request is a success that follows failures of its key.
func (t *Shares) Add(op *history.Op, key string, followerRead bool) (s *Share, recovered bool) {
	at := place{operation{op.F, Changes(op), followerRead, op.AskedLease}, op.Asked}
	s = t.byPlace[at]
	if s == nil && op.Outcome == history.OK {
		s = &Share{place: at, served: op.Return, keys: map[string]*failures{}}
		t.byPlace[at] = s
		t.All = append(t.All, s)
	}
	if s == nil {
		return nil, false
	}
	if !Refused(op) && s.Failing.From == 0 && !s.Serves(op.Invoke) { // one outage has limits of its own
		clear(s.keys)
		s.Failing = record.Span{From: op.Invoke, To: op.Invoke}
	}
	s.refused = s.refused || Refused(op)
	switch pending := s.keys[key]; {
	case pending == nil && op.Outcome == history.OK:
		s.keys[key] = new(failures)
		s.served = op.Return
		if !s.refused { // then no failure is left out, so this success may count too
			s.Debt = max(s.Debt-1, 0)
		}
	case pending == nil:
	case !Refused(op):
		s.served = op.Return
		recovered = pending.count > 0
		t.charge(s, *pending, op.Invoke)
		*pending = failures{}
	case IsExpected(op.Error, t.expected) && ReportsLoad(op.Error):
		t.charge(s, failures{}, op.Invoke)
	default:
		pending.count++
		if op.Invoke >= t.from {
			pending.measured++
		}
		pending.first = cmp.Or(pending.first, op.Invoke)
		pending.last = op.Return
		s.Error = op.Error
	}
	return s, recovered
}

// Follows reports whether the share counts the failures of a key.
func (s *Share) Follows(key string) bool { return s.keys[key] != nil }

// charge counts a success, and the failures of its key that preceded it.
func (t *Shares) charge(s *Share, f failures, invoked time.Duration) {
	if t.tolerated == nil {
		t.baseline[s.operation] = t.baseline[s.operation].plus(count{f.count, f.count + 1})
		return
	}
	if invoked >= t.from {
		s.measured = s.measured.plus(count{f.measured, f.measured + 1})
	}
	tolerated := t.tolerance(s.operation)
	s.Debt += float64(f.count)*(1-tolerated)/tolerated - 1
	s.Debt = min(max(s.Debt, 0), maxDebt)
	s.Suspect = s.Suspect && s.Debt > 0
	if f.count == 0 || s.Debt < suspectDebt {
		return
	}
	if s.Failing.From == 0 || f.first > s.Failing.To+2*MaxProbation {
		s.Failing.From = f.first
	}
	s.Suspect = true
	s.Failing.To = max(s.Failing.To, f.last)
	t.LastFailure = max(t.LastFailure, f.last)
}

// Serves reports whether the share has succeeded lately. Otherwise the node's role may have changed. The longer it has
// been suspect, the rarer its successes may be.
func (s *Share) Serves(now time.Duration) bool {
	return now-s.served <= ServingTime+min(s.Failing.To-s.Failing.From, 2*MaxProbation)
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
	if e.failed < MinTries || failed <= e.tolerated {
		return 1
	}
	exponent := failed * math.Log(e.tolerated/failed)
	if succeeded := all - failed; succeeded > 0 {
		exponent += succeeded * math.Log((all-e.tolerated)/succeeded)
	}
	return math.Exp(exponent)
}

// worst returns the share with the most measured failures, or nil. The excess is its own or that of all shares
// together, whichever is less likely.
func (t *Shares) worst() (*Share, excess) {
	if len(t.All) == 0 {
		return nil, excess{}
	}
	worst := slices.MaxFunc(t.All, func(a, b *Share) int { return a.measured.failed - b.measured.failed })
	own := excess{what: fmt.Sprintf("%s requests at %s", worst.F, worst.Node)}
	own = own.plus(worst.measured, t.tolerance(worst.operation))
	overall := excess{what: "requests"}
	for _, s := range t.All {
		overall = overall.plus(s.measured, t.tolerance(s.operation))
	}
	if overall.chance() < own.chance() {
		return worst, overall
	}
	return worst, own
}

// Excessive returns the worst share if more of the measured requests have failed than is tolerated, and otherwise nil.
// The description is empty while chance may explain that.
func (t *Shares) Excessive() (worst *Share, description string) {
	worst, found := t.worst()
	switch chance := found.chance(); {
	case chance >= 1:
		return nil, ""
	case chance >= maxChance:
		return worst, ""
	}
	return worst, fmt.Sprintf("%d of %d %s failed, and %.0f may. The last error: %s", found.failed, found.all,
		found.what, found.tolerated, format.Readable(format.Truncate(cmp.Or(worst.Error, "no response"), MaxQuoted)))
}
