package checker

import (
	"maps"
	"math"
	"slices"
	"time"

	"coup/history"
)

// blocks judges one register while its operations come in, in a time that grows with their number alone. It decides
// where a read value tells which change wrote it (Gibbons and Korach, "Testing Shared Memories", 1997).
//
// All operations that touch a value form a block; a cas joins the block of the value that it replaced. Nothing can
// stand between the operations of a block in a linearization. So a block comes before another if an operation of it
// ended before one of the other began. The history is linearizable unless two blocks each come before the other, or an
// operation ended before one began that precedes it in their block. Intervals that touch overlap.
//
// A change of unknown outcome took effect if somebody saw its value. Otherwise it is left out: where nobody looked, it
// changes nothing.
//
// Memory holds open operations, and the values that an operation may still find in the register.
type blocks struct {
	values  map[history.Value]*written
	unknown map[history.Value]unknownChange // by the value that it wrote, which is not among values
	open    []*pending                      // by invocation
	newest  latest                          // of all blocks
	swept   int                             // how many values the last sweep left
	broken  *conflict                       // nothing is judged from then on
	unsure  string                          // why it cannot decide; nothing is judged from then on

	// refused says that a refused cas was left out that may matter. refusals judges these; it is nil if that is left to
	// others.
	refused  bool
	refusals *refusals

	asked int64           // a read, by Index, of which it is to say what it could have found; -1 for none
	could []history.Value // the answer
}

// block is a set of operations that stand together in every linearization. All of its members but first are up to date
// at any time; first is set by the first end.
type block struct {
	first, last time.Duration // its first end, and its last beginning
	opens, ends int64         // the operations with the last beginning and the first end, by Index
}

// written is a value that the register may hold, now or later.
type written struct {
	number            int32        // among those of refusals
	by                *pending     // nil of the register before the first write
	block             *block       // nil while it is unknown whether the change took effect
	seenBy            int64        // the operation that showed that it did, by Index
	from              *written     // what a cas replaced; nil once that is known to be gone
	replacedBy        *replacement // how a cas replaced the value; nil if none did
	replacedAt        time.Duration
	replacementSeenBy int64 // the first operation that showed that the value was replaced, and when it ended
}

// pending is an operation that is open, or a change that may still take effect.
type pending struct {
	step    int32 // among those of refusals
	index   int64
	begin   time.Duration
	change  history.Value // that is written; nil of a read
	old     history.Value // that a cas expects; nil of others
	written *written      // nil of a read
	unknown bool          // its outcome is unknown for good
	before  latest        // of the blocks that had an end before it began
}

// unknownChange is a change of unknown outcome that nobody has seen. A history may have millions, each of which
// somebody may still see: so it is all that is kept of one.
type unknownChange struct {
	index        int64
	step, number int32 // among those of refusals
	begin        time.Duration
	old          history.Value // that a cas expects; nil of a write
}

// replacement is a cas that took effect, and the first operation to show that it did, by Index.
type replacement struct {
	cas, seenBy int64
	at          time.Duration // when that ended
}

// conflict is why a history is not linearizable.
type conflict struct {
	op  int64         // after whose end there is no linearization, by Index
	at  time.Duration // when it ended
	ops []int64       // that contradict each other, by Index
	// since is until when it matters what a cas expected that is not among these. What ended before counts by the value
	// that it wrote.
	since time.Duration
	// alone says that the operations suffice without others, and that op and at are for inquiry to find out.
	alone bool
	// first says that what had ended before op fits together. It may not where refused cas were left out.
	first bool
}

// latest are the two blocks that an operation joined latest, by its beginning.
type latest [2]*block

// offer takes a block into account whose last beginning has changed.
func (l *latest) offer(b *block) {
	switch {
	case l[0] == b:
	case l[0] == nil || b.last > l[0].last:
		l[0], l[1] = b, l[0]
	case l[1] == nil || b.last > l[1].last:
		l[1] = b
	}
}

// beside is the latest block but for one.
func (l *latest) beside(b *block) *block {
	if l[0] == b {
		return l[1]
	}
	return l[0]
}

// ever is before any time of a history.
const ever time.Duration = math.MinInt64

func newBlocks() *blocks {
	unwritten := &written{number: firstValue, block: &block{first: ever, last: ever, opens: -1, ends: -1},
		replacedAt: Never}
	return &blocks{values: map[history.Value]*written{history.Absent{}: unwritten},
		unknown: make(map[history.Value]unknownChange), asked: -1}
}

// decided reports whether there is no use in going on.
func (b *blocks) decided() bool { return b.broken != nil || b.unsure != "" }

// invoke begins an operation. Those that begin at a time must come before those that end then.
func (b *blocks) invoke(op *history.Op) *pending {
	p := &pending{index: op.Index, begin: op.Invoke, before: b.newest}
	if b.decided() {
		return p
	}
	p.old, p.change = changes(op)
	if p.change != nil {
		if b.findable(p.change) {
			b.unsure = "a value was written twice"
			return p
		}
		p.written = &written{by: p, replacedAt: Never}
		b.values[p.change] = p.written
	}
	b.open = append(b.open, p)
	if b.refusals != nil {
		b.refusals.begin(p)
	}
	return p
}

// end completes an operation.
func (b *blocks) end(p *pending, op *history.Op) {
	if b.decided() {
		return
	}
	if p.index == b.asked && op.F == history.Read {
		b.could = b.alternatives(p, op.Return)
	}
	if b.refusals != nil && op.Outcome != history.Info {
		b.refusals.end(p)
	}
	switch {
	case op.Outcome == history.Info:
		p.unknown = true
		b.mightReplace(p)
	case op.F == history.Read:
		if op.Outcome == history.OK {
			b.see(p, op.Out, op.Return)
		}
	case op.Outcome == history.OK:
		b.take(p.written, p, op.Return)
	case p.written.block != nil:
		b.conflict(ever, p.index, p.written.seenBy) // it failed, and its value was seen
	default:
		if b.values[p.change] == p.written {
			delete(b.values, p.change)
		}
		if b.refusals != nil {
			b.refusals.steps[p.step].does = nothing
		}
		if isMismatch(*op) {
			b.refuse(p, op)
		}
	}
	if b.broken != nil {
		b.broken.op, b.broken.at, b.broken.first = p.index, op.Return, !b.refused
	}
	b.close(p)
}

// refuse judges a cas that found another value than it expected.
func (b *blocks) refuse(p *pending, op *history.Op) {
	switch {
	case op.Held == p.old:
		b.conflict(ever, p.index)
	case op.Held != nil:
		b.see(p, op.Held, op.Return)
	case b.findable(p.old):
		b.refused = true
		if b.refusals != nil {
			b.refusals.look(p, misses, b.number(p.old))
		}
	}
}

// see judges an operation that found a value.
func (b *blocks) see(p *pending, held history.Value, end time.Duration) {
	w := b.find(found(held), p)
	if w == nil {
		b.missing(p, p.index)
		return
	}
	if b.refusals != nil {
		b.refusals.look(p, finds, w.number)
	}
	b.take(w, p, end)
}

// take has an operation join the block of a value that it wrote or found.
func (b *blocks) take(w *written, p *pending, end time.Duration) {
	if !b.settle(w, p, end) {
		return
	}
	if p.begin > w.replacedAt {
		b.conflict(w.replacedAt, p.index, w.replacementSeenBy)
		return
	}
	b.join(w.block, p, p.index, end)
	for at := w.from; at != nil && at.replacedAt == Never; at = at.from {
		at.replacedAt, at.replacementSeenBy = end, p.index
	}
	w.from = nil
}

// settle is called when a value is known to have been written, since p ended. It reports whether that is possible.
func (b *blocks) settle(w *written, p *pending, end time.Duration) bool {
	if w.block != nil {
		return true
	}
	chain := []*written{w} // of changes that took effect, latest first
	for last := w; last.by.old != nil; last = chain[len(chain)-1] {
		from := b.find(last.by.old, p)
		if from == nil { // nobody wrote what the cas expects, or it is gone
			b.missing(last.by, p.index)
			break
		}
		if from.replacedBy != nil { // by another cas, or by this one, whose value others led back to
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
		if b.refusals != nil {
			b.refusals.took(next.number, next.from)
		}
		if next.from == nil {
			next.block = &block{first: Never, last: ever}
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

// missing tells that p found, or needs, a value that nobody wrote, or that was replaced before p began.
func (b *blocks) missing(p *pending, shown int64) {
	if latest := p.before[0]; latest != nil {
		b.conflict(latest.last, p.index, shown, latest.opens, latest.ends)
		return
	}
	b.conflict(ever, p.index, shown)
}

// join counts p into a block, of which by shows at its end that it happened.
func (b *blocks) join(to *block, p *pending, by int64, end time.Duration) {
	if other := p.before.beside(to); other != nil && other.last > to.first {
		b.conflict(other.last, p.index, by, to.ends, other.opens, other.ends)
		return
	}
	if to.first == Never {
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

// close forgets an operation that has ended. A cas of unknown outcome is kept while older operations are open: if one
// of these sees its value, it matters which blocks the cas came after.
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
	if len(b.values) > 2*b.swept+few {
		b.sweep()
	}
}

// forgetOutcome keeps what may still matter of a change of unknown outcome.
func (b *blocks) forgetOutcome(p *pending) {
	if p.written != nil && p.written.block == nil {
		delete(b.values, p.change)
		b.unknown[p.change] = unknownChange{p.index, p.step, p.written.number, p.begin, p.old}
	}
}

// find returns who wrote a value that p found or needs; nil for nobody. Of a change of unknown outcome it is forgotten
// which blocks came before it. But it stands in one block with p now, and so comes after all that p comes after.
func (b *blocks) find(value history.Value, p *pending) *written {
	change, any := b.unknown[value]
	if !any {
		return b.values[value]
	}
	delete(b.unknown, value)
	w := &written{number: change.number, replacedAt: Never}
	w.by = &pending{index: change.index, step: change.step, begin: change.begin, change: value, old: change.old,
		written: w, unknown: true, before: p.before}
	b.values[value] = w
	return w
}

// number is that of a findable value.
func (b *blocks) number(value history.Value) int32 {
	if change, any := b.unknown[value]; any {
		return change.number
	}
	return b.values[value].number
}

// mightReplace notes a cas whose outcome is not known.
func (b *blocks) mightReplace(p *pending) {
	if b.refusals != nil && p.old != nil && b.findable(p.old) {
		b.refusals.might(p, b.number(p.old))
	}
}

// silence is why refused cas leave it undecided.
const silence = "a cas was refused, and the history does not say what the register held"

// conclude judges refusals, too, when the history has ended.
func (b *blocks) conclude() {
	r := b.refusals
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
		b.unsure = silence
	}
	b.refused, b.refusals = false, nil
}

// findable reports whether an operation can still find the value in the register.
func (b *blocks) findable(value history.Value) bool {
	_, unknown := b.unknown[value]
	w := b.values[value]
	return unknown || w != nil && !b.over(w)
}

// sweep forgets values that no operation can find any more.
func (b *blocks) sweep() {
	before := len(b.values)
	for value, w := range b.values {
		if b.over(w) {
			delete(b.values, value)
		}
	}
	b.swept = len(b.values)
	if b.swept < before/8 { // a map does not give back what it has grown to
		b.values = maps.Clone(b.values)
	}
}

// over reports whether no operation can find the value any more, neither one that is open nor one to come.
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
	return w.replacedAt != Never && (len(b.open) == 0 || w.replacedAt < b.open[0].begin)
}

// judge decides about the operations on one register as far as blocks can. They know times alone.
func judge(ops []history.Op) *blocks {
	b := judgeAsking(ops, -1)
	if b.broken != nil || turns(ops) == nil {
		return b
	}
	if lined := judgeAsking(inLines(ops), -1); !lined.decided() {
		b.unsure = ""
	} else if b.unsure == "" {
		b.unsure = unknownOrder
	}
	return b
}

const unknownOrder = "it matters in which order things happened at one time"

// judgeAsking also finds out what else a read could have found, which is given by its Index.
func judgeAsking(ops []history.Op, read int64) *blocks {
	b := newBlocks()
	b.asked, b.refusals = read, newRefusals(len(ops))
	under := make([]*pending, len(ops))
	for i, e := range events(pointers(ops)) {
		if e.begins {
			under[i] = b.invoke(e.op)
		}
		if !e.begins || e.op.Return == history.Never {
			b.end(under[i], e.op)
		}
		if b.decided() {
			break
		}
	}
	b.conclude()
	return b
}
