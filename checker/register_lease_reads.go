package checker

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"coup/history"
)

// LeaseBound is what reads by lease rest on: a leader that was heard by a quorum takes it for granted that nobody else
// leads as long as, by its own clock, less than (100 - Drift) percent of Patience has passed.
type LeaseBound struct {
	Drift int `json:"drift_percent"` // by which the rates of any two clocks may differ
	// Patience is the least time, by its own clock, in which a voter that hears no leader turns to another.
	Patience time.Duration `json:"patience_ns"`
}

// Clock is how the clock of a node was set wrong.
type Clock struct {
	Node string
	Rate float64       // what it counts in a second; 1 is right
	Jump time.Duration // by how much it moved at once, in either direction, at most
}

func (c Clock) String() string {
	var wrong []string
	if c.Rate != 1 {
		wrong = append(wrong, fmt.Sprintf("rate %.4g", c.Rate))
	}
	if c.Jump != 0 {
		wrong = append(wrong, fmt.Sprintf("jump %v", c.Jump))
	}
	return strings.Join(wrong, ", ")
}

// stray is how far the clocks come apart within a voter's patience, as a percentage of it. The others go at the true
// rate.
//
// Let the leader's clock count a and the voter's b in a second, a < b, let the leader's lose J and the voter's gain K
// in jumps, and let both wait for P. Nobody else is elected before (P - K)/b, when the leader's clock has counted a(P -
// K)/b - J; its lease, (1 - D)P, is over by then if 1 - a/b + (J + K)/P is at most D.
func (b LeaseBound) stray(wrong []Clock) float64 {
	slowest, fastest, jumps := 1.0, 1.0, time.Duration(0)
	for _, c := range wrong {
		slowest, fastest = min(slowest, c.Rate), max(fastest, c.Rate)
		jumps += c.Jump
	}
	return 100 * (1 - slowest/fastest + float64(jumps)/float64(b.Patience))
}

// Excess is a time in which clocks may have gone beyond the bound.
type Excess struct {
	Span
	Stray float64  `json:"stray_percent"` // how far they came apart at most
	Why   []string `json:"why"`
}

// beyond are the times in which clocks may have gone beyond the bound, from the attempt to set them wrong until no
// lease is left from before they were proven right. Clocks that were wrong one soon after the other count as wrong at
// once.
func (b LeaseBound) beyond(faults []Fault) (all []Excess) {
	type wrong struct {
		Span
		clocks []Clock
	}
	var together []wrong
	for _, f := range faults { // in the order of their beginning
		if len(f.Clocks) == 0 || f.Attempt == Skipped {
			continue
		}
		if n := len(together); n == 0 || f.Begun > together[n-1].To {
			together = append(together, wrong{Span: Span{From: f.Begun}})
		}
		last := &together[len(together)-1]
		last.To, last.clocks = max(last.To, min(f.Cleared, Never-b.Patience)+b.Patience), slices.Concat(last.clocks, f.Clocks)
	}
	const rounding = 1e-9
	for _, t := range together {
		stray := b.stray(t.clocks)
		if stray <= float64(b.Drift)+rounding {
			continue
		}
		e := Excess{Span: t.Span, Stray: math.Round(stray*10) / 10}
		for _, c := range t.clocks {
			e.Why = append(e.Why, c.String())
		}
		all = append(all, e)
	}
	return all
}

// LeaseReads are the reads that were asked of the leader's lease, and what came of those that it answered while clocks
// went beyond the bound: only these may be stale. All others are held to what every operation is.
type LeaseReads struct {
	Asked   int         `json:"asked"`    // and answered, by whatever means
	ByLease int         `json:"by_lease"` // of these, answered by a lease
	Bound   *LeaseBound `json:"bound,omitempty"`
	Beyond  []Excess    `json:"beyond,omitempty"` // when clocks went beyond the bound
	Excused int         `json:"excused"`          // answered by a lease then
	Keys    int         `json:"keys"`             // of these, linearizable without them
	// Stale are the keys that are not linearizable with them; Unknown are those of which that could not be told.
	Stale   []string `json:"stale,omitempty"`
	Unknown []string `json:"unknown,omitempty"`
	// Broken are those that not even a stale read explains, as sentences.
	Broken []string `json:"broken,omitempty"`
}

// excuse takes the reads out of the history that nobody may expect to be linearizable: those that were asked of the
// leader's lease, and answered by it, by the node's own word, while clocks went beyond the bound.
func excuse(evidence Evidence, options Options) (strict Evidence, excused []history.Op) {
	if options.Lease == nil {
		return evidence, nil
	}
	beyond := options.Lease.beyond(evidence.Faults)
	if len(beyond) == 0 {
		return evidence, nil
	}
	strict = evidence
	strict.Ops, strict.split = nil, nil
	for _, op := range evidence.Ops {
		stale := op.F == history.Read && op.Outcome == history.OK && op.AskedLease && op.ByLease
		if stale && slices.ContainsFunc(beyond, func(e Excess) bool { return op.Invoke <= e.To && op.Return >= e.From }) {
			excused = append(excused, op)
		} else {
			strict.Ops = append(strict.Ops, op)
		}
	}
	return strict, excused
}

// judgeLeaseReads tells what came of the reads that are excused: which keys are linearizable without them only.
func judgeLeaseReads(ctx context.Context, j *judged) {
	evidence, excused, strict, options := j.evidence, j.excused, j.findings.Linearizability, j.options.withDefaults()
	found := &j.findings.LeaseReads
	for _, op := range evidence.Ops {
		if op.AskedLease && op.Outcome == history.OK {
			found.Asked++
			if op.ByLease {
				found.ByLease++
			}
		}
	}
	if options.Lease == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, options.Timeout)
	defer cancel()
	found.Bound, found.Beyond, found.Excused = options.Lease, options.Lease.beyond(evidence.Faults), len(excused)
	var keys []keyOps
	for _, key := range evidence.keys() {
		suspect := slices.ContainsFunc(strict.Suspect, func(r KeyResult) bool { return r.Key == key.key })
		if !suspect && slices.ContainsFunc(excused, func(op history.Op) bool { return op.Key == key.key }) {
			keys = append(keys, key)
		}
		for _, op := range excused {
			if op.Key == key.key {
				found.Broken = append(found.Broken, impossible(op, key.ops)...)
			}
		}
	}
	found.Keys = len(keys)
	for _, r := range checkKeys(ctx, keys, options) {
		switch r.Outcome {
		case NotLinearizable:
			found.Stale = append(found.Stale, r.Key)
		case Unknown:
			found.Unknown = append(found.Unknown, r.Key)
		}
	}
}

// impossible says why a read cannot even be stale: it found what nobody had begun to write, or a revision that is not
// that of the value.
func impossible(read history.Op, ops []history.Op) []string {
	held, present := after(read)
	if !present {
		return nil // as it was at first
	}
	switch _, writer := writing(held, ops); { // a run writes no value twice
	case writer == nil:
		return []string{fmt.Sprintf("On %s, %s, which nobody ever wrote: not even a stale read finds that.",
			read.Key, describe(read))}
	case writer.Invoke > read.Return:
		return []string{fmt.Sprintf("On %s, %s, before anybody wrote it: not even a stale read finds that.",
			read.Key, describe(read))}
	case writer.Outcome == history.OK && writer.Revision != read.Revision:
		return []string{fmt.Sprintf("On %s, %s, at revision %d; but %s, at revision %d.",
			read.Key, describe(read), read.Revision, describe(*writer), writer.Revision)}
	}
	return nil
}

func concludeLeaseReads(found LeaseReads) (summary string, reasons []Reason) {
	reasons = sentences(Violation, found.Broken)
	if found.ByLease == 0 {
		reasons = append(reasons, Reason{
			Verdict: Inconclusive,
			Text: fmt.Sprintf(
				"Of %d reads that were asked of a lease, none was answered by one: nothing was proven of leases.", found.Asked),
		})
	}
	summary = fmt.Sprintf("%d of %d reads that were asked of a lease were answered by one", found.ByLease, found.Asked)
	if found.Bound == nil {
		return summary + "; it is not known what leases rest on, so all of them had to be linearizable.", reasons
	}
	if len(found.Beyond) == 0 {
		return fmt.Sprintf("%s; clocks kept to the bound of %d%%, so all of them had to be linearizable.", summary,
			found.Bound.Drift), reasons
	}
	var why []string
	for _, e := range found.Beyond {
		why = append(why, e.Why...)
	}
	slices.Sort(why)
	widest := slices.MaxFunc(found.Beyond, func(a, b Excess) int { return cmp.Compare(a.Stray, b.Stray) })
	summary = fmt.Sprintf("%s, %d of them while clocks went beyond the bound of %d%% (%s; %.4g%% apart). ",
		summary, found.Excused, found.Bound.Drift, enumerate(slices.Compact(why), mostReasons), widest.Stray)
	if len(found.Stale) > 0 {
		summary += fmt.Sprintf("%d of %d keys are not linearizable with these, as is to be expected then: %s.",
			len(found.Stale), found.Keys, enumerate(found.Stale, mostReasons))
	} else {
		summary += fmt.Sprintf("These held, too: %d of %d keys are linearizable with them.", found.Keys-len(found.Unknown),
			found.Keys)
	}
	return summary + " Everything else had to be linearizable without them.", reasons
}
