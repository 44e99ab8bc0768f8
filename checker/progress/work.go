package progress

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"coup/checker/excuses"
	"coup/checker/internal/hist"
	"coup/checker/record"
	"coup/history"
)

// kinds returns the operation types that must be seen to work, with read-only transactions as a separate type.
func kinds(options Options) (all []history.F) {
	for _, f := range options.required() {
		if all = append(all, f); f == history.Txn {
			all = append(all, hist.ReadOnly)
		}
	}
	return all
}

// needsEarlierSuccess reports whether a client can invoke this type of operation only after an earlier one succeeded.
// While writes fail, clients soon stop invoking it.
func needsEarlierSuccess(kind history.F) bool { return kind == history.Release }

// Tried counts how many operations of one type were invoked, and how many of them worked.
type Tried struct {
	Asked  int `json:"asked"`
	Worked int `json:"worked"`
	// Mismatched is how many of those that worked were a cas that found another value.
	Mismatched int `json:"mismatched,omitempty"`
}

func (t *Tried) count(op *history.Op, worked bool) {
	if t.Asked++; worked {
		if t.Worked++; op.Outcome != history.OK {
			t.Mismatched++
		}
	}
}

// effective returns how many operations count as tested. Mismatches count only beside a cas that swapped.
func (t Tried) effective() int {
	if t.Worked == t.Mismatched {
		return 0
	}
	return t.Worked
}

func (t Tried) plus(o Tried) Tried {
	return Tried{t.Asked + o.Asked, t.Worked + o.Worked, t.Mismatched + o.Mismatched}
}

// Tries holds the counts for each operation type.
type Tries map[history.F]*Tried

// add counts an operation. It does nothing if t is nil.
func (t Tries) add(op *history.Op, worked bool) {
	if t == nil {
		return
	}
	kind := hist.KindOf(op)
	if t[kind] == nil {
		t[kind] = new(Tried)
	}
	t[kind].count(op, worked)
}

func (t Tries) of(kind history.F) Tried {
	if of := t[kind]; of != nil {
		return *of
	}
	return Tried{}
}

// plus returns the sum of t and o, or nil if either is nil.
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

// Work counts the operations that were invoked and that worked during one period of a run. The zero value is ready for
// use.
type Work struct {
	tried   map[job]*trials
	served  map[history.F]*served
	classes map[string]*trials // by history.Op.Class
	writers map[string]bool    // the nodes that acknowledged a change, and so are not read-only replicas
	// Most acquires of a contended lock find it held. locks counts that as service too, at the nodes that have granted a
	// lock.
	locks   served
	granted map[string]bool
	held    map[string]bool          // the nodes that found a lock held
	first   map[string]time.Duration // when each node first completed an operation
	// successes holds when the first and the latest success of each job were in progress.
	successes map[job]successTimes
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

// served tracks which nodes serve one operation type.
type served struct {
	latest  string          // node of the latest success
	refuses map[string]bool // nodes whose latest operation failed
	turns   int             // successes at a different node than the last, where that node had not been failing
	worked  int

	previous string // the node that served before latest
	threes   int    // turns to a third node, while neither latest nor previous was failing

	beside sideBySide
}

// A job is an operation type at one node, or at any node if node is empty.
type job struct {
	kind history.F
	node string
}

type trials struct {
	Tried
	record.Span // from the first invocation to the last
}

// Take counts an operation.
func (w *Work) Take(op *history.Op) {
	if w.tried == nil {
		w.tried, w.writers, w.held = make(map[job]*trials), make(map[string]bool), make(map[string]bool)
		w.first = make(map[string]time.Duration)
	}
	if _, served := w.first[op.Asked]; !served && op.Outcome == history.OK {
		w.first[op.Asked] = op.Return
	}
	if op.F == history.Acquire && findsHeld(op) {
		w.held[op.Asked] = true
	}
	if op.Outcome == history.OK && hist.IsChange(op) {
		w.writers[op.Asked] = true
	}
	kind, success := hist.KindOf(op), hist.Worked(op)
	if w.Expect(op.Class); op.Class != "" {
		of := w.classes[op.Class]
		if of.Asked == 0 {
			of.From = op.Invoke
		}
		of.From, of.To = min(of.From, op.Invoke), max(of.To, op.Invoke)
		// An audit that finds damage has done its work, and another checker reports the finding.
		of.count(op, success || strings.HasPrefix(op.Error, history.ErrorImpossible))
	}
	for _, j := range []job{{kind, ""}, {kind, op.Asked}} {
		of := w.tried[j]
		if of == nil {
			of = &trials{Span: record.Span{From: op.Invoke, To: op.Invoke}}
			w.tried[j] = of
		}
		of.From, of.To = min(of.From, op.Invoke), max(of.To, op.Invoke)
		of.count(op, success)
		if op.Asked == "" {
			return
		}
	}
	w.noteSuccess(op)
	w.Follow(op)
}

// Follow records only which node served an operation, without counting the operation. This lets a short period use
// later operations to learn whether several nodes serve concurrently.
func (w *Work) Follow(op *history.Op) {
	if op.Asked == "" {
		return
	}
	kind := hist.KindOf(op)
	if w.served[kind] == nil {
		if w.served == nil {
			w.served, w.granted = make(map[history.F]*served), make(map[string]bool)
		}
		w.served[kind] = new(served)
	}
	worked := hist.Worked(op)
	w.served[kind].add(op.Asked, worked, !worked && !strings.HasPrefix(op.Error, history.ErrorMismatch))
	if showsService(op) {
		w.served[kind].beside.add(op, worked)
	}
	if kind == history.Acquire {
		w.granted[op.Asked] = w.granted[op.Asked] || worked
		w.locks.add(op.Asked, worked || findsHeld(op) && w.granted[op.Asked], !worked && !findsHeld(op))
	}
}

// add records a response of a node. It is neither a success nor a refusal if it says nothing about the node.
func (s *served) add(node string, success, refusal bool) {
	if s.refuses == nil {
		s.refuses = make(map[string]bool)
	}
	refused := s.refuses[node]
	if s.refuses[node] = refusal; !success {
		return
	}
	if s.worked++; s.latest != node && !refused { // a node that failed until now may be a new leader
		s.turns++
		if s.previous != "" && s.previous != node && !s.refuses[s.previous] && !s.refuses[s.latest] {
			s.threes++
		}
	}
	if s.latest != node {
		s.previous, s.latest = s.latest, node
	}
}

// shared reports whether several nodes served concurrently. If only the leader serves, the serving node rarely changes.
func (s *served) shared() bool { return s != nil && s.turns > max(minSample, s.worked/20) }

// Changes reports whether operations of a type change an object.
func Changes(kind history.F) bool { return kind != hist.ReadOnly && kind.Changes() }

// servers counts the nodes that received changes, or else reads, and those of them that served one.
func (w *Work) servers(ofChanges bool) (asked, serving int) {
	serves := make(map[string]bool)
	for j, of := range w.tried {
		if j.node != "" && Changes(j.kind) == ofChanges {
			serves[j.node] = serves[j.node] || of.Worked > 0 || j.kind == history.Acquire && w.held[j.node]
		}
	}
	for _, did := range serves {
		if did {
			serving++
		}
	}
	return len(serves), serving
}

// onlyPrimaryServes reports whether an operation type is meant to be served by one node at a time, even if two nodes
// served it concurrently under a fault. That is a split brain, which the safety checkers judge, and which rightly ends
// with one of the two refusing requests. It takes three observations: all nodes but one refused before the first fault,
// three never served concurrently, and no second node served after the last fault.
func onlyPrimaryServes(kind history.F, before, since *Work) bool {
	for other, s := range before.served {
		if Changes(other) == Changes(kind) && max(s.threes, before.locks.threes) > minSample {
			return false
		}
	}
	asked, first := before.servers(Changes(kind))
	_, last := since.servers(Changes(kind))
	return asked > 1 && first == 1 && last <= 1
}

func (w *Work) of(kind history.F, node string) trials {
	if of := w.tried[job{kind, node}]; of != nil {
		return *of
	}
	return trials{}
}

// nodes returns all nodes that received a request.
func (w *Work) nodes() []string {
	all := make(map[string]bool)
	for j := range w.tried {
		all[j.node] = j.node != ""
	}
	delete(all, "")
	return slices.Sorted(maps.Keys(all))
}

// minSample is the number of operations from which a result is unlikely to be a coincidence.
const minSample = 10

// Alone reports whether only one node served at a time, as when followers reject requests.
func (w *Work) Alone() bool {
	idle, most := false, 0
	for j, of := range w.tried {
		if w.served[j.kind].shared() {
			return false
		}
		idle = idle || j.node != "" && of.Worked == 0
		most = max(most, of.Worked)
	}
	return idle || most > 3*minSample
}

// A Lack is an operation type that has not worked as often as required.
type Lack struct {
	Kind history.F
	Node string // the node at which it never worked; empty for the whole cluster
	Owed int    // number of further successes required
	// Unseen is true if the node never served this type, although other nodes served it concurrently.
	Unseen bool
	class  bool // Kind names a class of work
	// doubtful means that the node served only when it may have been a second primary.
	doubtful bool
	trials
}

// Lacks returns the progress that is still required at the end of a run. before is the work before the first fault, and
// since is the work after the last one.
//
// Each operation type must have worked Options.MinOps times, and each class of work once. If several nodes served a
// type concurrently before the first fault, every node must also serve it, except that a node that served no change of
// any type may be a read-only replica, if the workload has reads. Nothing is therefore required of followers that
// reject requests, even after a split brain, or of individual nodes in a run with background faults, whose membership
// may change at any time. A node that served beside others at any other time must serve again too.
func Lacks(before, since *Work, nodes []string, options Options) (all []Lack) {
	return LacksAfter(record.Evidence{}, before, since, nodes, options)
}

// LacksAfter is like [Lacks], but knows from the faults of e when a split brain was possible.
func LacksAfter(e record.Evidence, before, since *Work, nodes []string, options Options) []Lack {
	all, _ := lacksOf(before, since, nodes, options, options.excuses(e))
	return all
}

// ExcusedUntil returns when the last excuse from serving ends that the healed faults of e give to one of the nodes.
func ExcusedUntil(e record.Evidence, nodes []string, options Options) (until time.Duration) {
	excuses := options.excuses(e)
	for _, node := range nodes {
		for _, x := range excuses.OwnExcuses(node, record.Span{To: record.Never}) {
			if x.To != record.Never {
				until = max(until, x.To)
			}
		}
	}
	return until
}

// lacksOf also returns the excuses of the former primaries that no longer serve.
func lacksOf(before, since *Work, nodes []string, options Options, t *excuses.Timeline) (all []Lack,
	demotions []record.Excuse) {
	// The stricter rules for locks would prolong simulated runs, whose seeds must keep their traces.
	readable := options.Simulated ||
		slices.ContainsFunc(kinds(options), func(f history.F) bool { return !Changes(f) })
	for _, kind := range kinds(options) {
		of := since.of(kind, "")
		if owed := options.withDefaults().MinOps - of.effective(); owed > 0 {
			all = append(all, Lack{Kind: kind, Owed: owed, trials: of})
		}
		shared := before.served[kind].shared() || kind == history.Acquire && !options.Simulated && before.locks.shared()
		if options.Troubled {
			continue
		}
		shared = shared && (options.Simulated || !onlyPrimaryServes(kind, before, since))
		for _, node := range nodes {
			of, first := since.of(kind, node), before.of(kind, node)
			if of.effective() > 0 || options.Simulated && of.Worked > 0 && of.Worked == of.Asked ||
				t.Replaceable(node) || t.Reader(node) && Changes(kind) {
				continue
			}
			beside, excuses := before.mustServe(kind, node, t, options)
			lack := Lack{Kind: kind, Node: node, Owed: 1, Unseen: first.Worked == 0 && !beside, trials: of}
			replica := lack.Unseen && kind.Changes() && readable && !before.writers[node]
			switch {
			case beside:
			case of.Worked > 0: // only mismatches, which even a read-only replica may report
				if writes, _ := before.mustServe(history.Write, node, t, options); !writes {
					continue
				}
			case shared && !replica:
			case len(excuses) == 0 || before.wasPrimary(node, Changes(kind)):
				demotions = append(demotions, excuses...)
				continue
			default:
				lack.Unseen, lack.doubtful = false, true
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
	return all, demotions
}

// neverServed reports whether the node has refused the type too often for that to be chance.
func (l Lack) neverServed() bool { return l.Unseen && l.Asked >= minSample }

// String returns the operation type and the node.
func (l Lack) String() string { return strings.TrimSpace(string(l.Kind) + " " + l.Node) }

// workBeforeAndAfter returns the work before the first fault and the work in the last phase, in which all faults are
// healed and clients continue to show that everything works. whole is the start of that phase. In a record without
// the phase, the time since the last fault is used instead.
func workBeforeAndAfter(e record.Evidence, options Options) (before, since Work, whole time.Duration) {
	first, whole := record.Never, e.Timeline.Load
	for _, f := range e.Faults {
		if f.Attempt != record.Skipped {
			first, whole = min(first, f.Begun), max(whole, f.Cleared)
		}
	}
	if again := e.Timeline.Again; again > 0 {
		whole = max(whole, again)
		first = min(first, whole)
	} else if options.Troubled {
		whole = max(whole, cmp.Or(e.Timeline.Final, record.Never))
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
