package register

import (
	"fmt"
	"slices"
	"time"

	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/checker/stats"
	"coup/checker/txn"
	"coup/history"
)

// Live checks registers for linearizability while their history is being recorded, and detects a violation as soon as
// it occurs. Its memory use depends on the operations in flight and the values that can still be read, not on the
// length of the history. It is not safe for concurrent use.
type Live struct {
	// SkipLeases ignores lease reads, which may legitimately be stale under clock faults.
	SkipLeases bool
	// Isolation, if not empty, is the level against which transactions are checked in a sliding window. Otherwise all
	// transactions are kept for [Live.Transactions].
	Isolation string

	initial history.Value // see Options.Initial

	joiner       history.Joiner
	keys         map[string]*liveKey
	under        map[int]*inFlight // by process
	due          []ended           // completions at the current time, deferred until its invocations are processed
	now          time.Duration
	line         time.Duration // time of the latest event, adjusted so that all events have distinct times
	swept        int           // number of keys at the last full sweep
	broken       *LiveViolation
	queriedReads map[string]int64 // by key, the Index of a read whose legal results to compute
	first        *Live            // an earlier pass over the same history that ignored failed cas; may be nil

	transactions liveTransactions

	tally stats.Tally
	began time.Duration // time of the first invocation; hist.Earliest if there was none
	okAt  time.Duration // time of the latest success, or began
	gap   record.Span   // longest period without a success so far
	heard time.Duration // time of the latest event other than an Info
}

// A liveKey is the state of one register.
type liveKey struct {
	name          string
	blocks        *blocks
	recordedOrder *recordedOrder // nil until a process invokes an operation at the instant that its last one completes
	ops           int            // number of relevant operations
	open          int            // number of writes of unknown outcome
}

// recordedOrder checks a register by the order in which events were recorded. It is needed once a process invokes an
// operation at the instant that its previous one completes. If the recorded order has a linearization, so does the
// history. If it has none, the result is undecided, because another order may have one.
type recordedOrder struct {
	*blocks
	open map[int]*pending // by process
}

type inFlight struct {
	key     *liveKey
	pending *pending
	ended   time.Duration
}

type ended struct {
	inFlight
	op history.Op
}

// A LiveViolation describes the first event after which a history was not linearizable.
type LiveViolation struct {
	Key string
	At  time.Duration // completion time of the operation that no order explains
	Op  history.Op    // that operation
	// Text describes a violation among transactions, for which Key and Op are not set. It is empty for a register.
	Text string
}

func (v *LiveViolation) String() string {
	if v.Text != "" {
		return v.Text
	}
	return fmt.Sprintf("%s stopped being linearizable at %s: %s, which no ordering of the earlier operations explains",
		v.Key,
		hist.Time(v.At), hist.Describe(v.Op))
}

// NewLive returns a Live for an empty history.
func NewLive() *Live {
	return &Live{keys: make(map[string]*liveKey), under: make(map[int]*inFlight), began: hist.Earliest}
}

// NewLiveFrom is like [NewLive], for registers that hold initial before their first write. nil means absent.
func NewLiveFrom(initial history.Value) *Live {
	l := NewLive()
	l.initial = initial
	return l
}

// Take checks the next event. It returns an error if the event does not form a valid history with the earlier ones, and
// must not be called again after that. Use [Live.Violation] for the result of the check.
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
		if l.began == hist.Earliest {
			l.began, l.okAt, l.gap = e.Time, e.Time, record.Span{From: e.Time, To: e.Time}
		}
		if op.F == history.Txn {
			return nil
		}
		key := l.keys[op.Key]
		if key == nil {
			key = l.register(op.Key)
			if read, asked := l.queriedReads[op.Key]; asked {
				key.blocks.queriedRead = read
			}
			l.keys[op.Key] = key
			l.sweep()
		}
		u := l.under[op.Process]
		if u == nil {
			u = new(inFlight)
			l.under[op.Process] = u
		}
		if key.recordedOrder == nil && u.key == key && u.ended == e.Time {
			key.recordedOrder = l.useRecordedOrder(key)
		}
		*u = inFlight{key: key, pending: key.blocks.invoke(op)}
		if key.recordedOrder != nil {
			at := *op
			at.Invoke = l.line
			key.recordedOrder.open[op.Process] = key.recordedOrder.invoke(&at)
		}
		return nil
	}
	l.tally.Add(op, nil)
	if op.Outcome == history.OK {
		l.endGap(e.Time)
	}
	if op.F == history.Txn {
		if found := l.transactions.add(op, l.Isolation); l.broken == nil {
			l.broken = found
		}
		return nil
	}
	u := l.under[op.Process]
	u.ended = e.Time
	if op.Outcome == history.Info {
		delete(l.under, op.Process) // the process is never used again
	}
	l.due = slices.Grow(l.due, 1)[:len(l.due)+1]
	due := &l.due[len(l.due)-1]
	due.inFlight = *u
	due.op = *op
	if l.SkipLeases && op.ByLease {
		due.op.Outcome = history.Fail
	}
	if recordedOrder := u.key.recordedOrder; recordedOrder != nil {
		at := due.op
		at.Return = l.line
		recordedOrder.end(recordedOrder.open[op.Process], &at)
		delete(recordedOrder.open, op.Process)
	}
	return nil
}

// useRecordedOrder starts checking a register by recorded order, beginning with the latest event.
func (l *Live) useRecordedOrder(key *liveKey) *recordedOrder {
	copied := key.blocks.clone()
	b := copied.blocks
	recordedOrder := &recordedOrder{&b, make(map[int]*pending)}
	for process, u := range l.under {
		if u.key == key {
			recordedOrder.open[process] = copied.pendings[u.pending]
		}
	}
	for i := range l.due {
		if due := &l.due[i]; due.key == key {
			recordedOrder.end(copied.pendings[due.pending], &due.op)
			delete(recordedOrder.open, due.op.Process)
		}
	}
	return recordedOrder
}

// register returns the initial state for a key.
func (l *Live) register(name string) *liveKey {
	empty := func() *blocks {
		b := newBlocks()
		if l.first != nil && l.first.keys[name].undecided() == unreportedValue {
			b.failedCAS = newFailedCAS(0)
		}
		if l.initial != nil {
			first := hist.InitialWrite(history.Write, name, l.initial)
			b.end(b.invoke(&first), &first)
		}
		return b
	}
	key := &liveKey{name: name, blocks: empty()}
	if l.first != nil && l.first.keys[name].recordedOrder != nil {
		key.recordedOrder = &recordedOrder{empty(), make(map[int]*pending)}
	}
	return key
}

// undecided returns why the register can be decided only with its whole history, or "" if it is already decided.
func (k *liveKey) undecided() string {
	b := k.blocks
	if b.broken != nil {
		return ""
	}
	if k.recordedOrder != nil {
		if b = k.recordedOrder.blocks; b.broken != nil {
			return hist.UnknownOrder
		}
	}
	if b.undecided == "" && b.refused {
		return unreportedValue
	}
	return b.undecided
}

// Settle checks the completions at the time of the latest event, which Take defers. Call it at the end of a history.
// After Settle, no further invocation with that same time may be passed to Take.
func (l *Live) Settle() {
	for i := range l.due {
		e := &l.due[i]
		key := e.key
		if e.op.Outcome == history.OK || hist.IsMismatch(e.op) {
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

// endGap ends the current period without a success.
func (l *Live) endGap(now time.Duration) {
	if now-l.okAt > l.gap.Length() {
		l.gap = record.Span{From: l.okAt, To: now}
	}
	l.okAt = now
}

// LiveStats returns the statistics of a finished history.
func LiveStats(l *Live) (result stats.Stats) {
	if l.began == hist.Earliest {
		return result
	}
	for _, op := range l.joiner.Open() {
		l.tally.Add(op, nil)
	}
	l.endGap(l.heard)
	l.tally.Fill(&result)
	result.Gap = l.gap
	if seconds := (l.heard - l.began).Seconds(); seconds > 0 {
		result.Throughput = float64(result.OK) / seconds
	}
	return result
}

// sweep forgets the unobservable values of all keys, each time the number of keys has doubled.
func (l *Live) sweep() {
	const few = 1000
	if len(l.keys) < 2*l.swept+few {
		return
	}
	for _, key := range l.keys {
		key.blocks.sweep()
		if key.recordedOrder != nil {
			key.recordedOrder.sweep()
		}
	}
	l.swept = len(l.keys)
}

// CheckedUntil returns the time up to which the history has been checked.
func (l *Live) CheckedUntil() time.Duration {
	if l.Isolation != "" {
		return l.transactions.judged
	}
	return l.now
}

// Violation returns the first violation, or nil.
func (l *Live) Violation() *LiveViolation { return l.broken }

// Undecided returns the keys that need a search over their whole history, each with the reason.
func (l *Live) Undecided() map[string]string {
	all := make(map[string]string)
	for name, key := range l.keys {
		if undecided := key.undecided(); undecided != "" {
			all[name] = undecided
		}
	}
	return all
}

// liveTransactions checks transactions in a sliding window while they are being recorded. An anomaly within a window is
// also one in the whole history. Anomalies that span a longer time are found at the end of the run.
type liveTransactions struct {
	all    *txn.History  // nil if there are no transactions, or if windows are checked
	lost   error         // why they cannot be checked
	latest []history.Op  // the current window, which overlaps the previous one by half
	judged time.Duration // time up to which they have been checked
}

// liveWindow is the number of transactions in a window. Each transaction is checked in two windows.
const liveWindow = 10_000

// add adds a completed transaction. If level is empty, all transactions are kept and none is checked yet.
func (l *liveTransactions) add(op *history.Op, level string) *LiveViolation {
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

// window checks the current window.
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
		return nil // the check at the end of the run reports the error
	}
	for _, a := range h.Check().Anomalies {
		if promised.Forbids(a) {
			return &LiveViolation{At: a.At, Text: a.Name + " at " + hist.Time(a.At) + ", which " + level + " forbids: " + a.Text}
		}
	}
	return nil
}

// Transactions checks all transactions of a finished history. It may be called only once, and only if Isolation is
// empty.
func (l *Live) Transactions() (txn.Result, error) {
	t := &l.transactions
	for _, op := range l.joiner.Open() {
		if op.F == history.Txn {
			t.add(op, "")
		}
	}
	if t.all == nil || t.lost != nil {
		return txn.Result{}, t.lost
	}
	return t.all.Check(), nil
}
