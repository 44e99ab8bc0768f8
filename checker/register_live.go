package checker

import (
	"fmt"
	"slices"
	"time"

	"coup/checker/txn"
	"coup/history"
)

// Live judges registers while their history is recorded: after each event it knows whether what has happened so far is
// linearizable. Its memory grows with what is open and with the values that may still be read, not with the length of
// the history. It is not safe for concurrent use.
type Live struct {
	// SkipLeases leaves out reads that a lease answered: clocks may have excused them.
	SkipLeases bool
	// Isolation, if it is not empty, has transactions judged in windows by that level. Otherwise all are kept for
	// Transactions.
	Isolation string

	initial history.Value // see Options

	joiner history.Joiner
	keys   map[string]*liveKey
	under  map[int]underWay // by process
	due    []ended          // at the time of the latest event; invocations of that time come first
	now    time.Duration
	line   time.Duration // of the latest event, if each has a time of its own
	swept  int           // how many keys there were when all of them were last swept
	broken *LiveViolation
	asked  map[string]int64 // by key, a read of which it is to say what it could have found
	first  *Live            // that judged the same history before, and left refused cas out; nil for none

	transactions liveTransactions

	tally tally
	began time.Duration // the first invocation; ever where there was none
	okAt  time.Duration // the latest end of an OK, or began
	gap   Span          // the longest time without one so far
	heard time.Duration // the latest event that is no Info
}

// liveKey is a register under judgement.
type liveKey struct {
	name   string
	blocks *blocks
	lined  *lined // nil while no process took turns at one time
	ops    int    // that bear on the matter
	open   int    // changes of unknown outcome
}

// lined judges a register by the order in which events were recorded, since a process began an operation at the very
// time at which its last one ended. If that order allows a linearization, the times and turns of the history do. If
// not, another order may.
type lined struct {
	*blocks
	open map[int]*pending // by process
}

type underWay struct {
	key     *liveKey
	pending *pending
	ended   time.Duration
}

type ended struct {
	underWay
	op history.Op
}

// LiveViolation is the first event after which a history was not linearizable.
type LiveViolation struct {
	Key string
	At  time.Duration // when the operation ended that no order explains
	Op  history.Op    // that operation
	// Text tells a violation of transactions, which has no Key and no Op; empty of others.
	Text string
}

func (v *LiveViolation) String() string {
	if v.Text != "" {
		return v.Text
	}
	return fmt.Sprintf("%s is not linearizable since %s: %s, which fits no order of the operations before it", v.Key,
		clock(v.At), describe(v.Op))
}

// NewLive begins with an empty history.
func NewLive() *Live {
	return &Live{keys: make(map[string]*liveKey), under: make(map[int]underWay), began: ever}
}

// Take judges the next event. An error says why it does not fit those before it; none should follow.
func (l *Live) Take(e *history.Event) error {
	op, err := l.joiner.Take(e)
	if err != nil {
		return err
	}
	if e.Time > l.now {
		l.Settle()
		l.now = e.Time
	}
	l.line = max(e.Time, l.line+1)
	if e.Type != history.Info {
		l.heard = e.Time
	}
	if e.Type == history.Invoke {
		if l.began == ever {
			l.began, l.okAt, l.gap = e.Time, e.Time, Span{e.Time, e.Time}
		}
		if op.F == history.Txn {
			return nil
		}
		key := l.keys[op.Key]
		if key == nil {
			key = l.register(op.Key)
			if read, asked := l.asked[op.Key]; asked {
				key.blocks.asked = read
			}
			l.keys[op.Key] = key
			l.sweep()
		}
		if u := l.under[op.Process]; key.lined == nil && u.key == key && u.ended == e.Time {
			key.lined = l.lineUp(key)
		}
		l.under[op.Process] = underWay{key: key, pending: key.blocks.invoke(op)}
		if key.lined != nil {
			at := *op
			at.Invoke = l.line
			key.lined.open[op.Process] = key.lined.invoke(&at)
		}
		return nil
	}
	l.tally.count(op, nil)
	if op.Outcome == history.OK {
		l.noGap(e.Time)
	}
	if op.F == history.Txn {
		if found := l.transactions.take(op, l.Isolation); l.broken == nil {
			l.broken = found
		}
		return nil
	}
	u := l.under[op.Process]
	u.ended = e.Time
	if l.under[op.Process] = u; op.Outcome == history.Info {
		delete(l.under, op.Process) // which is never used again
	}
	l.due = append(l.due, ended{u, *op})
	if l.SkipLeases && op.ByLease {
		l.due[len(l.due)-1].op.Outcome = history.Fail
	}
	if lined := u.key.lined; lined != nil {
		at := l.due[len(l.due)-1].op
		at.Return = l.line
		lined.end(lined.open[op.Process], &at)
		delete(lined.open, op.Process)
	}
	return nil
}

// lineUp begins to judge a register by the order of events, from the latest on.
func (l *Live) lineUp(key *liveKey) *lined {
	copied := key.blocks.clone()
	b := copied.blocks
	lined := &lined{&b, make(map[int]*pending)}
	for process, u := range l.under {
		if u.key == key {
			lined.open[process] = copied.pendings[u.pending]
		}
	}
	for i := range l.due {
		if due := &l.due[i]; due.key == key {
			lined.end(copied.pendings[due.pending], &due.op)
			delete(lined.open, due.op.Process)
		}
	}
	return lined
}

// register is one of which no operation is known yet.
func (l *Live) register(name string) *liveKey {
	empty := func() *blocks {
		b := newBlocks()
		if l.first != nil && l.first.keys[name].unsure() == silence {
			b.refusals = newRefusals(0)
		}
		if l.initial != nil {
			first := initially(history.Write, name, l.initial)
			b.end(b.invoke(&first), &first)
		}
		return b
	}
	key := &liveKey{name: name, blocks: empty()}
	if l.first != nil && l.first.keys[name].lined != nil {
		key.lined = &lined{empty(), make(map[int]*pending)}
	}
	return key
}

// unsure is why the register's whole history is needed; empty if it is not.
func (k *liveKey) unsure() string {
	b := k.blocks
	if b.broken != nil {
		return ""
	}
	if k.lined != nil {
		if b = k.lined.blocks; b.broken != nil {
			return unknownOrder
		}
	}
	if b.unsure == "" && b.refused {
		return silence
	}
	return b.unsure
}

// Settle judges what ended at the time of the latest event, too. It must be called at the end of a history. After it,
// and before an event of a later time, none may come that is an invocation.
func (l *Live) Settle() {
	for i := range l.due {
		e := &l.due[i]
		key := e.key
		if e.op.Outcome == history.OK || isMismatch(e.op) {
			key.ops++
		} else if e.op.Outcome == history.Info && e.op.F != history.Read {
			key.open++
		}
		was := key.blocks.broken != nil
		key.blocks.end(e.pending, &e.op)
		if !was && key.blocks.broken != nil && l.broken == nil {
			l.broken = &LiveViolation{Key: key.name, At: e.op.Return, Op: e.op}
		}
	}
	l.due = l.due[:0]
}

// noGap ends a time without an OK.
func (l *Live) noGap(now time.Duration) {
	if now-l.okAt > l.gap.Length() {
		l.gap = Span{l.okAt, now}
	}
	l.okAt = now
}

// stats are the figures of a history that has ended.
func (l *Live) stats() (stats Stats) {
	if l.began == ever {
		return stats
	}
	for _, op := range l.joiner.Open() {
		l.tally.count(op, nil)
	}
	l.noGap(l.heard)
	l.tally.fill(&stats)
	stats.Gap = l.gap
	if seconds := (l.heard - l.began).Seconds(); seconds > 0 {
		stats.Throughput = float64(stats.OK) / seconds
	}
	return stats
}

// sweep forgets values that nobody can read any more, of all keys, as their number grows.
func (l *Live) sweep() {
	const few = 1000
	if len(l.keys) < 2*l.swept+few {
		return
	}
	for _, key := range l.keys {
		key.blocks.sweep()
		if key.lined != nil {
			key.lined.sweep()
		}
	}
	l.swept = len(l.keys)
}

// Judged is until when the history is judged.
func (l *Live) Judged() time.Duration {
	if l.Isolation != "" {
		return l.transactions.judged
	}
	return l.now
}

// Violation is the first one; nil for none.
func (l *Live) Violation() *LiveViolation { return l.broken }

// Undecided are the keys that only a search can judge, and why: that needs their whole history.
func (l *Live) Undecided() map[string]string {
	all := make(map[string]string)
	for name, key := range l.keys {
		if unsure := key.unsure(); unsure != "" {
			all[name] = unsure
		}
	}
	return all
}

// liveTransactions judges transactions while they are recorded, the latest ones at a time: what contradicts each other
// there does so in the whole history, too. Contradictions over a longer time show at the end.
type liveTransactions struct {
	all    *txn.History  // nil while there are none, or where windows are judged
	lost   error         // why they cannot be judged
	latest []history.Op  // since half a window before the last judgement
	judged time.Duration // until when
}

// liveWindow is how many transactions are judged at a time while others go on. Each is judged twice.
const liveWindow = 10_000

// take takes in a transaction that has ended. Without a level all are kept.
func (l *liveTransactions) take(op *history.Op, level string) *LiveViolation {
	if level == "" {
		if l.all == nil {
			l.all = txn.New()
		}
		if l.lost == nil {
			l.lost = l.all.Add(op)
		}
		return nil
	}
	l.latest = append(l.latest, *op)
	if len(l.latest) < liveWindow {
		return nil
	}
	found := l.window(level)
	l.latest = slices.Delete(l.latest, 0, liveWindow/2)
	return found
}

// window judges the latest transactions.
func (l *liveTransactions) window(level string) *LiveViolation {
	promised, err := txn.FindLevel(level)
	h := txn.New()
	h.Partial = true
	for i := range l.latest {
		if err == nil {
			err = h.Add(&l.latest[i])
		}
		if at := l.latest[i].Return; at != history.Never {
			l.judged = max(l.judged, at)
		}
	}
	if err != nil {
		return nil // the end of the run tells
	}
	for _, a := range h.Judge().Anomalies {
		if promised.Forbids(a) {
			return &LiveViolation{At: a.At, Text: a.Name + " at " + clock(a.At) + ", which " + level + " forbids: " + a.Text}
		}
	}
	return nil
}

// Transactions judges all transactions of a history that has ended. It must be called once, and not where windows were
// judged.
func (l *Live) Transactions() (txn.Result, error) {
	t := &l.transactions
	for _, op := range l.joiner.Open() {
		if op.F == history.Txn {
			t.take(op, "")
		}
	}
	if t.all == nil || t.lost != nil {
		return txn.Result{}, t.lost
	}
	return t.all.Judge(), nil
}
