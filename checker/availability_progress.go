package checker

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"coup/checker/txn"
	"coup/history"
)

// A pass stands on work that was done: each kind of operation was seen to work under each fault and after it, and at
// each node that serves clients. Work counts that over a stretch of a run. Coverage and availability judge by it, and a
// run lets its clients go on at the end until Lacks finds nothing.

// anyKind stands for all kinds of operations.
const anyKind history.F = ""

// readOnly are the transactions that change nothing. They may go on where nothing can be written any more.
const readOnly history.F = "read-only " + history.Txn

// required returns the operation types that must succeed under each fault. Deletes are too rare for that, and count as
// a class of work instead.
func (o Options) required() []history.F {
	return slices.DeleteFunc(Does(o.Model), func(f history.F) bool {
		return len(o.Operations) > 0 && !slices.Contains(o.Operations, f)
	})
}

// kinds are the kinds of a run's operations. Each must be seen to work.
func kinds(options Options) (all []history.F) {
	for _, f := range options.required() {
		if all = append(all, f); f == history.Txn {
			all = append(all, readOnly)
		}
	}
	return all
}

// kindOf is the kind of an operation.
func kindOf(op *history.Op) history.F {
	if op.F != history.Txn {
		return op.F
	}
	kind := readOnly
	txn.Keys(op.In, func(_ string, changes bool) {
		if changes {
			kind = history.Txn
		}
	})
	return kind
}

// worked reports whether an answer proves that operations of its kind work. A success does, but for a watch that tells
// nothing, not even how far it looked. So does the refusal of a cas that found another value. That a lock is held, or
// came back too late, proves nothing: sooner or later each kind must succeed.
func worked(op *history.Op) bool {
	if op.F == history.Watch && op.Outcome == history.OK {
		return covers(op) > 0
	}
	return op.Outcome == history.OK || isMismatch(*op)
}

// ofHolders reports whether only clients can ask for it that were given something before: where nothing can be changed,
// soon nobody can.
func ofHolders(kind history.F) bool { return kind == history.Release }

// Tried counts operations of one kind.
type Tried struct {
	Asked  int `json:"asked"`
	Worked int `json:"worked"`
}

func (t *Tried) count(worked bool) {
	if t.Asked++; worked {
		t.Worked++
	}
}

func (t Tried) plus(o Tried) Tried { return Tried{t.Asked + o.Asked, t.Worked + o.Worked} }

// Tries has them by kind.
type Tries map[history.F]*Tried

// take counts an operation, unless nobody counts.
func (t Tries) take(op *history.Op, worked bool) {
	if t == nil {
		return
	}
	kind := kindOf(op)
	if t[kind] == nil {
		t[kind] = new(Tried)
	}
	t[kind].count(worked)
}

func (t Tries) of(kind history.F) Tried {
	if of := t[kind]; of != nil {
		return *of
	}
	return Tried{}
}

// plus is the sum; nil if one of them was not counted.
func (t Tries) plus(o Tries) Tries {
	if t == nil || o == nil {
		return nil
	}
	sum := make(Tries)
	for _, part := range []Tries{t, o} {
		for kind, of := range part {
			both := sum.of(kind).plus(*of)
			sum[kind] = &both
		}
	}
	return sum
}

// Work is what clients asked over a stretch of a run, and what worked. The zero value is ready for use.
type Work struct {
	tried   map[job]*trials
	served  map[history.F]*served
	classes map[string]*trials // by history.Op.Class
}

// Expect notes that the workload generates a class of work, which Lacks then requires to succeed. An empty class is
// ignored.
func (w *Work) Expect(class string) {
	if class == "" || w.classes[class] != nil {
		return
	}
	if w.classes == nil {
		w.classes = make(map[string]*trials)
	}
	w.classes[class] = new(trials)
}

// served says which nodes do a kind of operation.
type served struct {
	latest  string          // where it worked last
	refuses map[string]bool // the nodes at which the last one failed
	turns   int             // how often it worked at another node than before, which did not refuse until then
	worked  int
}

// job is a kind of operation at a node, or at any where that is empty.
type job struct {
	kind history.F
	node string
}

type trials struct {
	Tried
	Span // in which they began
}

// Take counts an operation.
func (w *Work) Take(op *history.Op) {
	if w.tried == nil {
		w.tried = make(map[job]*trials)
	}
	kind, success := kindOf(op), worked(op)
	if w.Expect(op.Class); op.Class != "" {
		of := w.classes[op.Class]
		if of.Asked == 0 {
			of.From = op.Invoke
		}
		of.From, of.To = min(of.From, op.Invoke), max(of.To, op.Invoke)
		of.count(success)
	}
	for _, j := range []job{{kind, ""}, {kind, op.Asked}} {
		of := w.tried[j]
		if of == nil {
			of = &trials{Span: Span{op.Invoke, op.Invoke}}
			w.tried[j] = of
		}
		of.From, of.To = min(of.From, op.Invoke), max(of.To, op.Invoke)
		of.count(success)
		if op.Asked == "" {
			return
		}
	}
	w.Follow(op)
}

// Follow looks only at which node did an operation. So a short stretch can learn from what comes after it how many
// nodes serve.
func (w *Work) Follow(op *history.Op) {
	if op.Asked == "" {
		return
	}
	kind := kindOf(op)
	of := w.served[kind]
	if of == nil {
		if w.served == nil {
			w.served = make(map[history.F]*served)
		}
		of = &served{refuses: make(map[string]bool)}
		w.served[kind] = of
	}
	refused, success := of.refuses[op.Asked], worked(op)
	of.refuses[op.Asked] = !success && !strings.HasPrefix(op.Error, history.ErrorMismatch)
	if !success {
		return
	}
	if of.worked++; of.latest != op.Asked && !refused { // one that refused until now may have come to lead
		of.turns++
	}
	of.latest = op.Asked
}

func (w *Work) of(kind history.F, node string) trials {
	if of := w.tried[job{kind, node}]; of != nil {
		return *of
	}
	return trials{}
}

// nodes are all that were asked.
func (w *Work) nodes() []string {
	all := make(map[string]bool)
	for j := range w.tried {
		all[j.node] = j.node != ""
	}
	delete(all, "")
	return slices.Sorted(maps.Keys(all))
}

// enough is how many operations tell more than an accident.
const enough = 10

// shared reports whether several nodes did such operations side by side. Where only a leader serves, it seldom changes.
func (w *Work) shared(kind history.F) bool {
	of := w.served[kind]
	return of != nil && of.turns > max(enough, of.worked/20)
}

// Alone reports whether one node served at a time, as where followers refuse clients.
func (w *Work) Alone() bool {
	idle, most := false, 0
	for j, of := range w.tried {
		if w.shared(j.kind) {
			return false
		}
		idle = idle || j.node != "" && of.Worked == 0
		most = max(most, of.Worked)
	}
	return idle || most > 3*enough
}

// Lack is a kind of operation that did not work as often as it should.
type Lack struct {
	Kind history.F
	Node string // where it did not work at all; empty for the whole cluster
	Owed int    // how many more must work
	// Unseen: the node never did one, although others did side by side. That is asked only of kinds that change nothing: a
	// node may be there to be read from.
	Unseen bool
	class  bool // Kind names a class of work
	trials
}

// Lacks are the kinds that have not worked often enough at the end, and those that a node has not done then, although
// it had before the first fault, side by side with others. So nothing is asked of followers that refuse clients, nor
// where members come and go all along.
func Lacks(before, since *Work, nodes []string, options Options) (all []Lack) {
	for _, kind := range kinds(options) {
		of := since.of(kind, "")
		if owed := options.withDefaults().MinOps - of.Worked; owed > 0 {
			all = append(all, Lack{Kind: kind, Owed: owed, trials: of})
		}
		if options.Troubled || !before.shared(kind) {
			continue
		}
		for _, node := range nodes {
			of, first := since.of(kind, node), before.of(kind, node)
			lack := Lack{Kind: kind, Node: node, Owed: 1, Unseen: first.Worked == 0, trials: of}
			if of.Worked > 0 || lack.Unseen && kind.Changes() {
				continue
			}
			if lack.Unseen {
				lack.Tried = of.plus(first.Tried)
			}
			all = append(all, lack)
		}
	}
	for _, class := range slices.Sorted(maps.Keys(before.classes)) {
		if of := cmp.Or(since.classes[class], new(trials)); of.Worked == 0 {
			all = append(all, Lack{Kind: history.F(class), Owed: 1, class: true, trials: *of})
		}
	}
	return all
}

// String names it in a few words.
func (l Lack) String() string { return strings.TrimSpace(string(l.Kind) + " " + l.Node) }

// works are what was done before the first fault, and at the end, when all faults were gone and clients went on to see
// that all works. Older records lack that time: there it is all since the last fault. whole is when it began.
func (e Evidence) works(options Options) (before, since Work, whole time.Duration) {
	first, whole := Never, e.Timeline.Load
	for _, f := range e.Faults {
		if f.Attempt != Skipped {
			first, whole = min(first, f.Begun), max(whole, f.Cleared)
		}
	}
	if again := e.Timeline.Again; again > 0 {
		whole = max(whole, again)
		first = min(first, whole)
	} else if options.Troubled {
		whole = max(whole, cmp.Or(e.Timeline.Final, Never))
	}
	for i := range e.Ops {
		op := &e.Ops[i]
		if before.Expect(op.Class); op.Return < first {
			before.Take(op)
		} else if !options.Troubled {
			before.Follow(op)
		}
		if op.Invoke >= whole {
			since.Take(op)
		}
	}
	return before, since, whole
}
