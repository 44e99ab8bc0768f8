package register

import (
	"slices"
	"time"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
)

// blocks is the fast linearizability checker for one register. It processes operations as they arrive, in linear time.
// It can decide a history if each value read identifies the write that produced it (Gibbons and Korach, "Testing Shared
// Memories", 1997).
//
// All operations on one value form a block, and a cas joins the block of the value that it replaced. A block is
// contiguous in any linearization. So block A precedes block B if an operation of A completed before an operation of B
// was invoked. The history is linearizable unless two blocks precede each other, or an operation completed before the
// invocation of one that precedes it within their block. Intervals that share an endpoint count as overlapping.
//
// A write of unknown outcome took effect if its value was observed. Otherwise it is ignored, since it makes no
// difference.
//
// Only the operations in flight and the values that can still be read are kept in memory.
type blocks struct {
	values    valueTable
	unknown   map[history.Value]unknownChange // by written value, which is then not in values
	open      []*pending                      // in order of invocation
	newest    latest                          // among all blocks
	swept     int                             // number of values after the last sweep
	broken    *conflict                       // the violation; checking stops once it is set
	undecided string                          // why it cannot decide; checking stops once it is set

	// refused is true if a failed cas that may matter was ignored. refusals checks such operations, and is nil if the
	// caller handles them.
	refused   bool
	failedCAS *failedCAS

	queriedRead int64           // Index of a read whose legal results to compute; -1 for none
	could       []history.Value // those results
}

// A block is a set of operations that are contiguous in every linearization. first is set once, by the first
// completion. The other fields are always up to date.
type block struct {
	first, last time.Duration // its earliest completion and its latest invocation
	opens, ends int64         // Index of the operations with the latest invocation and the earliest completion
}

// written is a value that the register may hold now or later.
type written struct {
	number            int32        // its index in refusals.values
	by                *pending     // the write; nil for the initial value
	block             *block       // nil while it is unknown whether the write took effect
	seenBy            int64        // Index of the operation that showed that it took effect
	from              *written     // the value that the cas replaced; nil once that is marked as replaced
	replacedBy        *replacement // the cas that replaced the value; nil if none did
	replacedAt        time.Duration
	replacementSeenBy int64 // first operation to show the replacement; it completed at replacedAt
}

// pending is an operation in flight, or a write that may still take effect.
type pending struct {
	step    int32 // its index in refusals.steps
	index   int64
	begin   time.Duration
	change  history.Value // the value written; nil for a read
	old     history.Value // the value that a cas expects; otherwise nil
	written *written      // nil for a read
	unknown bool          // it completed with an unknown outcome
	before  latest        // among the blocks with a completion before its invocation
}

// An unknownChange is an unobserved write of unknown outcome. It is kept small, because a history may have millions,
// and any of them may still be observed.
type unknownChange struct {
	index        int64
	step, number int32 // its indexes in refusals
	begin        time.Duration
	old          history.Value // the value that a cas expects; nil for a write
}

// A replacement holds the Index of a cas that took effect, and of the first operation that showed it.
type replacement struct {
	cas, seenBy int64
	at          time.Duration // when that operation completed
}

// A conflict explains why a history is not linearizable.
type conflict struct {
	op  int64         // Index of the operation whose completion makes it non-linearizable
	at  time.Duration // when that operation completed
	ops []int64       // Indexes of the operations that contradict each other
	// since applies to the cas operations that are not in ops. For one that completed before since, only the written
	// value matters, not the expected one.
	since time.Duration
	// alone is true if ops prove the violation without further operations. An inquiry must then determine op and at.
	alone bool
	// first is true if the operations that completed before op are linearizable. That is unknown if a failed cas was
	// ignored.
	first bool
}

// latest holds the two blocks with the latest invocations.
type latest [2]*block

// offer updates l after the latest invocation of b has changed.
func (l *latest) offer(b *block) {
	switch {
	case l[0] == b:
	case l[0] == nil || b.last > l[0].last:
		l[0], l[1] = b, l[0]
	case l[1] == nil || b.last > l[1].last:
		l[1] = b
	}
}

// beside returns the latest block other than b.
func (l *latest) beside(b *block) *block {
	if l[0] == b {
		return l[1]
	}
	return l[0]
}

func newBlocks() *blocks {
	unwritten := &written{number: firstValue, block: &block{first: hist.Earliest, last: hist.Earliest, opens: -1,
		ends: -1},
		replacedAt: record.Never}
	b := &blocks{unknown: make(map[history.Value]unknownChange), queriedRead: -1}
	b.values.set(history.Absent{}, unwritten)
	return b
}

// decided reports whether checking has stopped, because of a violation or because blocks cannot decide.
func (b *blocks) decided() bool { return b.broken != nil || b.undecided != "" }

// invoke processes an invocation. At equal times, invocations must be processed before completions.
func (b *blocks) invoke(op *history.Op) *pending {
	p := &pending{index: op.Index, begin: op.Invoke, before: b.newest}
	if b.decided() {
		return p
	}
	p.old, p.change = hist.Arguments(op)
	if p.change != nil {
		if b.findable(p.change) {
			b.undecided = "a value was written twice"
			return p
		}
		p.written = &written{by: p, replacedAt: record.Never}
		b.values.set(p.change, p.written)
	}
	b.open = append(b.open, p)
	if b.failedCAS != nil {
		b.failedCAS.begin(p)
	}
	return p
}

// end processes a completion.
func (b *blocks) end(p *pending, op *history.Op) {
	if b.decided() {
		return
	}
	if p.index == b.queriedRead && op.F == history.Read {
		b.could = b.alternatives(p, op.Return)
	}
	if b.failedCAS != nil && op.Outcome != history.Info {
		b.failedCAS.end(p)
	}
	switch {
	case op.Outcome == history.Info:
		p.unknown = true
		b.mightReplace(p)
	case op.F == history.Read:
		if op.Outcome == history.OK {
			b.observe(p, op.Out, op.Return)
		}
	case op.Outcome == history.OK:
		b.addToBlock(p.written, p, op.Return)
	case p.written.block != nil:
		b.conflict(hist.Earliest, p.index, p.written.seenBy) // it failed, but its value was observed
	default:
		if b.values.get(p.change) == p.written {
			b.values.delete(p.change)
		}
		if b.failedCAS != nil {
			b.failedCAS.steps[p.step].does = nothing
		}
		if hist.IsMismatch(*op) {
			b.refuse(p, op)
		}
	}
	if b.broken != nil {
		b.broken.op, b.broken.at, b.broken.first = p.index, op.Return, !b.refused
	}
	b.close(p)
}

// refuse processes a cas that failed with a mismatch.
func (b *blocks) refuse(p *pending, op *history.Op) {
	switch {
	case op.Held == p.old:
		b.conflict(hist.Earliest, p.index)
	case op.Held != nil:
		b.observe(p, op.Held, op.Return)
	case b.findable(p.old):
		b.refused = true
		if b.failedCAS != nil {
			b.failedCAS.recordObservation(p, misses, b.number(p.old))
		}
	}
}

// observe processes an operation that observed a value.
func (b *blocks) observe(p *pending, held history.Value, end time.Duration) {
	w := b.find(hist.OrAbsent(held), p)
	if w == nil {
		b.missing(p, p.index)
		return
	}
	if b.failedCAS != nil {
		b.failedCAS.recordObservation(p, finds, w.number)
	}
	b.addToBlock(w, p, end)
}

// addToBlock adds an operation to the block of the value that it wrote or observed.
func (b *blocks) addToBlock(w *written, p *pending, end time.Duration) {
	if !b.settle(w, p, end) {
		return
	}
	if p.begin > w.replacedAt {
		b.conflict(w.replacedAt, p.index, w.replacementSeenBy)
		return
	}
	b.join(w.block, p, p.index, end)
	for at := w.from; at != nil && at.replacedAt == record.Never; at = at.from {
		at.replacedAt, at.replacementSeenBy = end, p.index
	}
	w.from = nil
}

// settle records that w took effect, as the completion of p has shown. It reports whether that is consistent with the
// history.
func (b *blocks) settle(w *written, p *pending, end time.Duration) bool {
	if w.block != nil {
		return true
	}
	chain := []*written{w} // writes that must have taken effect, latest first
	for last := w; last.by.old != nil; last = chain[len(chain)-1] {
		from := b.find(last.by.old, p)
		if from == nil { // the expected value was never written, or is gone
			b.missing(last.by, p.index)
			break
		}
		if from.replacedBy != nil { // by another cas, or by this one if the chain is a cycle
			b.conflict(from.replacedBy.at, p.index, from.replacedBy.cas, from.replacedBy.seenBy)
			break
		}
		from.replacedBy, last.from = &replacement{last.by.index, p.index, end}, from
		if from.block != nil {
			break
		}
		chain = append(chain, from)
	}
	for _, next := range slices.Backward(chain) {
		if b.broken != nil {
			break
		}
		next.seenBy = p.index
		if b.failedCAS != nil {
			b.failedCAS.took(next.number, next.from)
		}
		if next.from == nil {
			next.block = &block{first: record.Never, last: hist.Earliest}
		} else {
			next.block = next.from.block
		}
		b.join(next.block, next.by, p.index, end)
	}
	if b.broken == nil {
		return true
	}
	for _, w := range chain {
		b.broken.ops = append(b.broken.ops, w.by.index)
	}
	return false
}

// missing reports a conflict: p observed or expects a value that was never written, or was overwritten before p was
// invoked.
func (b *blocks) missing(p *pending, shown int64) {
	if latest := p.before[0]; latest != nil {
		b.conflict(latest.last, p.index, shown, latest.opens, latest.ends)
		return
	}
	b.conflict(hist.Earliest, p.index, shown)
}

// join adds p to a block. by is the Index of the operation whose completion at end shows that p took effect.
func (b *blocks) join(to *block, p *pending, by int64, end time.Duration) {
	if other := p.before.beside(to); other != nil && other.last > to.first {
		b.conflict(other.last, p.index, by, to.ends, other.opens, other.ends)
		return
	}
	if to.first == record.Never {
		to.first, to.ends = end, by
	}
	if p.begin <= to.last {
		return
	}
	to.last, to.opens = p.begin, p.index
	b.newest.offer(to)
	for _, later := range slices.Backward(b.open) {
		if later.begin <= to.first {
			break
		}
		later.before.offer(to)
	}
}

func (b *blocks) conflict(since time.Duration, ops ...int64) {
	if b.broken == nil {
		b.broken = &conflict{since: since, ops: ops}
	}
}

// close forgets a completed operation. A cas of unknown outcome is kept while older operations are in flight, because
// if one of them observes its value, it matters which blocks preceded the cas.
func (b *blocks) close(p *pending) {
	if !p.unknown || p.old == nil {
		if at := slices.Index(b.open, p); at >= 0 {
			b.open = slices.Delete(b.open, at, at+1)
		}
	}
	if p.unknown && p.old == nil {
		b.forgetOutcome(p)
	}
	for len(b.open) > 0 && b.open[0].unknown {
		b.forgetOutcome(b.open[0])
		b.open = b.open[1:]
	}
	const few = 16
	if b.values.len() > 2*b.swept+few {
		b.sweep()
	}
}

// forgetOutcome reduces an unobserved write of unknown outcome to an unknownChange.
func (b *blocks) forgetOutcome(p *pending) {
	if p.written != nil && p.written.block == nil {
		b.values.delete(p.change)
		b.unknown[p.change] = unknownChange{p.index, p.step, p.written.number, p.begin, p.old}
	}
}

// find returns the write of a value that p observed or expects, or nil if there is none. An unknownChange does not
// record which blocks preceded it. But it is now in the same block as p, so it follows every block that p follows.
func (b *blocks) find(value history.Value, p *pending) *written {
	change, any := b.unknownChangeOf(value)
	if !any {
		return b.values.get(value)
	}
	delete(b.unknown, value)
	w := &written{number: change.number, replacedAt: record.Never}
	w.by = &pending{index: change.index, step: change.step, begin: change.begin, change: value, old: change.old,
		written: w, unknown: true, before: p.before}
	b.values.set(value, w)
	return w
}

// unknownChangeOf looks up a value in b.unknown. Even an empty map would inspect the value.
func (b *blocks) unknownChangeOf(value history.Value) (change unknownChange, found bool) {
	if len(b.unknown) > 0 {
		change, found = b.unknown[value]
	}
	return change, found
}

// number returns the index in refusals.values of a findable value.
func (b *blocks) number(value history.Value) int32 {
	if change, any := b.unknown[value]; any {
		return change.number
	}
	return b.values.get(value).number
}

// mightReplace records a cas of unknown outcome.
func (b *blocks) mightReplace(p *pending) {
	if b.failedCAS != nil && p.old != nil && b.findable(p.old) {
		b.failedCAS.might(p, b.number(p.old))
	}
}

// unreportedValue is the reason why a failed cas leaves a register undecided.
const unreportedValue = "a cas failed, and the history does not record the register's value"

// conclude checks the failed cas operations at the end of the history.
func (b *blocks) conclude() {
	r := b.failedCAS
	if !b.refused || b.decided() || r == nil {
		return
	}
	for _, p := range b.open {
		if !p.unknown {
			b.mightReplace(p)
		}
	}
	r.settle()
	if accused := r.violated(); accused != nil {
		b.broken = &conflict{ops: accused, alone: true}
	} else if !r.ordered() {
		b.undecided = unreportedValue
	}
	b.refused, b.failedCAS = false, nil
}

// findable reports whether an operation can still observe the value.
func (b *blocks) findable(value history.Value) bool {
	_, unknown := b.unknownChangeOf(value)
	w := b.values.get(value)
	return unknown || w != nil && !b.over(w)
}

// sweep forgets the values that can no longer be observed.
func (b *blocks) sweep() {
	b.values.deleteFunc(b.over)
	b.swept = b.values.len()
}

// over reports whether no current or future operation can observe the value.
func (b *blocks) over(w *written) bool {
	if w.block == nil {
		return false
	}
	before := &b.newest
	if len(b.open) > 0 {
		before = &b.open[0].before
	}
	if other := before.beside(w.block); other != nil && other.last > w.block.first {
		return true
	}
	return w.replacedAt != record.Never && (len(b.open) == 0 || w.replacedAt < b.open[0].begin)
}

// checkBlocks checks the operations on one register with blocks. Because blocks considers only times, a history in
// which process order also matters is checked a second time, in recorded order.
func checkBlocks(ops []history.Op) *blocks {
	b := checkWithAlternatives(ops, -1)
	if b.broken != nil || hist.Predecessors(ops) == nil {
		return b
	}
	if recordedOrder := checkWithAlternatives(hist.WithDistinctTimes(ops), -1); !recordedOrder.decided() {
		b.undecided = ""
	} else if b.undecided == "" {
		b.undecided = hist.UnknownOrder
	}
	return b
}

// checkWithAlternatives runs blocks on the operations, and also computes the legal results of the read with the given
// Index.
func checkWithAlternatives(ops []history.Op, read int64) *blocks {
	b := newBlocks()
	b.queriedRead, b.failedCAS = read, newFailedCAS(len(ops))
	under := make([]*pending, len(ops))
	for i, e := range hist.Events(hist.Pointers(ops)) {
		if e.Begins {
			under[i] = b.invoke(e.Op)
		}
		if !e.Begins || e.Op.Return == history.Never {
			b.end(under[i], e.Op)
		}
		if b.decided() {
			break
		}
	}
	b.conclude()
	return b
}
