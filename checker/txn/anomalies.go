package txn

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// A Result holds the findings for a history.
type Result struct {
	Transactions int       // number of committed transactions
	Written      int       // number of values that acknowledged transactions wrote
	Observed     int       // how many of those some transaction read
	Anomalies    []Anomaly // one per kind, starting with those that the weakest levels forbid
	Unjudged     []string  // what could not be checked, one sentence each
	Undecided    []string  // names of the levels that could not be decided because of too many processes
	SQL          bool      // the stories of the anomalies end with the statements of their transactions
	Lists        bool      // all keys are lists, so reads reveal their version order; see Level.Proves
}

// An Anomaly is a pattern in a history that some isolation level forbids.
type Anomaly struct {
	Name  string // such as G-single-realtime
	Count int    // number found of this kind; for cycles, only those as short as the one described
	// Circle is the number of transactions in the cycle, or 0 if the anomaly is not a cycle.
	Circle int
	At     time.Duration
	Since  time.Duration // when the first lost append was acknowledged; 0 for other anomalies
	Text   string        // one-sentence summary
	Story  []string      // detailed explanation, one line per element
	// Refusal is the error of a failed transaction that took effect. It may be empty.
	Refusal string
	// Drawing is an SVG of the cycle, or empty if there is nothing to draw.
	Drawing string
	// Examples holds more cycles of a write skew, if the history has SQL. Their statements may show different bugs.
	Examples []Anomaly

	at     forbids
	byScan bool // it appears only if keys that a scan did not find count as reads
}

// Short reports whether the anomaly is a cycle that is short enough for Story to list all of its transactions.
func (a Anomaly) Short() bool { return a.Circle > 0 && a.Circle <= maxDescribed }

// Check finds the anomalies in the history. Call it once, after the last Add.
func (h *History) Check() Result {
	h.findSeen()
	result := h.findAnomalies(false)
	result.SQL = len(h.sql) > 0
	if len(h.scans) > 0 {
		h.addMissed()
		for _, a := range h.findAnomalies(true).Anomalies {
			a.byScan = a.Name != "lost"
			if !slices.ContainsFunc(result.Anomalies, func(b Anomaly) bool { return a.Name == b.Name && a.at == b.at }) {
				result.Anomalies = append(result.Anomalies, a)
			}
		}
	}
	slices.SortFunc(result.Anomalies, func(a, b Anomaly) int {
		return cmp.Or(cmp.Compare(a.at.scope, b.at.scope), cmp.Compare(a.at.strength, b.at.strength), cmp.Compare(a.At, b.At),
			cmp.Compare(a.Name, b.Name))
	})
	return result
}

// findAnomalies finds anomalies. scanned is true if the history includes reads of the keys that scans did not find.
func (h *History) findAnomalies(scanned bool) Result {
	j := analysis{h: h, scanned: scanned, found: make(map[string]*Anomaly)}
	j.count()
	j.readings()
	j.lost()
	j.cycles()
	j.weak()
	for _, a := range j.found {
		j.result.Anomalies = append(j.result.Anomalies, *a)
	}
	return j.result
}

type analysis struct {
	h       *History
	result  Result
	found   map[string]*Anomaly
	scanned bool
	cyclic  []forbids // the weakest level that forbids each cycle found
}

// addAnomaly records an anomaly. It calls visit for the description only if the anomaly is the first of its kind, or is
// forbidden by a weaker level than the earlier one.
func (j *analysis) addAnomaly(name string, at forbids, txn int32, explain func() (text string, story []string)) {
	a, known := j.found[name]
	if !known || at.strength < a.at.strength {
		count := 0
		if known {
			count = a.Count
		}
		a = &Anomaly{Name: name, Count: count, At: j.h.txns[txn].end, at: at}
		a.Text, a.Story = explain()
		j.found[name] = a
	}
	a.Count++
}

// findSeen marks the transactions of unknown outcome that took effect, because one of their writes was read.
func (h *History) findSeen() {
	see := func(element int32) {
		if by := h.elements.all[element].writer; by >= 0 && h.txns[by].outcome == unknown {
			h.txns[by].outcome = seen
		}
	}
	for i := range h.keys {
		for _, element := range h.keys[i].order {
			see(element)
		}
	}
	for _, odd := range h.odd {
		for _, element := range odd.held {
			see(element)
		}
	}
	for _, op := range h.ops {
		if op.kind() == reads && op.arg > 0 && h.keys[op.key()].register {
			see(op.arg - 1)
		}
	}
}

// count counts the committed transactions and the written and observed values, and lists the keys that cannot be
// checked.
func (j *analysis) count() {
	h := j.h
	observed := make([]bool, len(h.elements.all))
	for _, op := range h.ops {
		if k := &h.keys[op.key()]; op.kind() == reads && op.arg > 0 && k.register && !k.list {
			observed[op.arg-1] = true
		}
	}
	for i := range h.elements.all {
		e := &h.elements.all[i]
		if e.writer >= 0 && h.txns[e.writer].outcome == acknowledged {
			j.result.Written++
			if observed[i] || e.place >= 0 {
				j.result.Observed++
			}
		}
	}
	for _, t := range h.txns {
		if t.outcome.committed() {
			j.result.Transactions++
		}
	}
	j.result.Lists = true
	for i := range h.keys {
		k := &h.keys[i]
		j.result.Lists = j.result.Lists && !k.register
		switch {
		case k.list && k.register:
			j.result.Unjudged = append(j.result.Unjudged, fmt.Sprintf("%s is used as a list and as a register.", shown(k.name)))
		case k.twice != 0:
			j.result.Unjudged = append(j.result.Unjudged,
				fmt.Sprintf("%s was written to %s twice, so a read does not identify the write that it observed.",
					h.elements.name(k.twice-1), shown(k.name)))
		}
	}
}

// A visit tracks what one transaction has done with a key so far.
type visit struct {
	txn    int32 // the transaction to which the other fields apply, plus one
	found  int32 // arg of its first read; -1 before that
	length int32 // for a list, the length last read; for a register, the arg that a read must have; -1 if unknown
	most   int32 // length of its longest read
	first  int32 // its first element written since the last read, plus one
	last   int32 // its last element written, plus one
	mine   int32 // number of elements that it wrote since the last read
	mixed  bool  // those elements are not contiguous in the list
	fresh  bool  // it read the key and has not yet written it
	missed bool  // a scan did not find it
}

// readings finds the anomalies that are visible in the reads of a single transaction.
func (j *analysis) readings() {
	h := j.h
	// By key: the position, plus one, of the first element from a failed transaction and of the first with no writer.
	refusedAt, inventedAt := make([]int32, len(h.keys)), make([]int32, len(h.keys))
	for i := range h.keys {
		for place, element := range h.keys[i].order {
			by := h.elements.all[element].writer
			if by < 0 && inventedAt[i] == 0 {
				inventedAt[i] = int32(place + 1)
			}
			if by >= 0 && h.txns[by].outcome == refused && refusedAt[i] == 0 {
				refusedAt[i] = int32(place + 1)
			}
		}
	}
	visits := make([]visit, len(h.keys))
	updated := make([]int32, len(h.elements.all)) // by element: the transaction that read and then replaced it, plus one
	updatedFirst := make([]int32, len(h.keys))    // the same by key, for a read that found the key absent
	for i := range h.txns {
		id := int32(i)
		if h.txns[i].outcome != acknowledged {
			continue
		}
		for at, op := range h.of(id) {
			k, v := &h.keys[op.key()], &visits[op.key()]
			if k.list && k.register || k.twice != 0 {
				continue
			}
			if v.txn != id+1 {
				*v = visit{txn: id + 1, found: -1, length: -1}
			}
			v.missed = v.missed || op.missed()
			if op.kind() != reads {
				j.update(id, op, v, updated, updatedFirst)
				continue
			}
			switch {
			case op.arg < 0:
				for _, element := range h.odd[-1-op.arg].held {
					j.source(id, op, element)
				}
				v.length, v.found, v.fresh, v.mine = -1, -1, false, 0
				continue
			case k.list:
				if at := refusedAt[op.key()]; at > 0 && op.arg >= at {
					j.source(id, op, k.order[at-1])
				}
				if at := inventedAt[op.key()]; at > 0 && op.arg >= at {
					j.source(id, op, k.order[at-1])
				}
				if op.arg > 0 {
					j.replaced(id, op, k.order[op.arg-1])
				}
				if !j.agrees(k, v, op.arg) {
					j.internal(id, op, v.missed)
				}
				v.most, v.length = max(v.most, op.arg), op.arg
			default:
				if op.arg > 0 {
					j.source(id, op, op.arg-1)
					j.replaced(id, op, op.arg-1)
				}
				if op.arg > 0 && h.elements.all[op.arg-1].writer == id && !wrote(h.of(id)[:at], op.arg-1) {
					j.future(id, op.arg-1)
				}
				if v.length >= 0 && v.length != op.arg {
					j.internal(id, op, v.missed)
				}
				v.length = op.arg
			}
			v.fresh = v.fresh || v.found < 0 && v.last == 0
			if v.found < 0 {
				v.found = op.arg
			}
			v.first, v.mine, v.mixed = 0, 0, false
		}
	}
	j.orders()
}

// agrees reports whether a read of a list is consistent with the transaction's own earlier reads and appends.
func (j *analysis) agrees(k *key, v *visit, length int32) bool {
	if v.length >= 0 && length != v.length+v.mine {
		return false
	}
	if v.mine == 0 {
		return true
	}
	all := j.h.elements.all
	return length >= v.mine && !v.mixed && k.order[length-1] == v.last-1 && all[v.first-1].place == length-v.mine
}

// update checks a write against the transaction's earlier reads of the key.
func (j *analysis) update(id int32, op operation, v *visit, updated, updatedFirst []int32) {
	h := j.h
	k, e := &h.keys[op.key()], &h.elements.all[op.arg]
	if v.fresh && !k.odd && !v.missed {
		v.fresh = false
		before := &updatedFirst[op.key()]
		if v.found > 0 {
			element := v.found - 1
			if k.list {
				element = k.order[v.found-1]
			}
			before = &updated[element]
		}
		if *before == 0 {
			*before = id + 1
		} else {
			other := *before - 1
			j.addAnomaly("lost-update", forbids{snapshot, anybody}, id,
				func() (string, []string) { return h.describeLostUpdate(other, id, op, v.found) })
		}
	}
	if k.list && e.place >= 0 && e.place < v.most {
		j.future(id, op.arg)
	}
	if k.register {
		v.length = op.arg + 1
	}
	if v.mine > 0 && e.place != h.elements.all[v.last-1].place+1 {
		v.mixed = true
	}
	if v.mine == 0 {
		v.first = op.arg + 1
	}
	v.last = op.arg + 1
	v.mine++
}

// source checks that an element that a transaction read has a writer that did not fail.
func (j *analysis) source(id int32, op operation, element int32) {
	h := j.h
	by, name := h.elements.all[element].writer, shown(h.keys[op.key()].name)
	switch {
	case by < 0 && h.Partial:
	case by < 0:
		j.addAnomaly("invented", forbids{uncommitted, anybody}, id, func() (string, []string) {
			return fmt.Sprintf("A transaction read %s in %s, which no transaction wrote.", h.elements.name(element), name), h.describe(id)
		})
	case h.txns[by].outcome == refused:
		j.addAnomaly("G1a", forbids{committed, anybody}, id, func() (string, []string) {
			return fmt.Sprintf("A transaction read %s in %s, although the transaction that wrote it had failed.",
				h.elements.name(element), name), h.describe(by, id)
		})
		j.addRefusal("G1a", by)
	}
}

// addRefusal adds the error of a failed transaction to the anomaly that has just been described.
func (j *analysis) addRefusal(name string, failed int32) {
	if text, recorded := j.h.refusals[failed]; recorded && j.found[name].Count == 1 {
		j.found[name].Refusal = text.Value()
	}
}

// replaced reports an intermediate read (G1b): one of a version that its writer later overwrote.
func (j *analysis) replaced(id int32, op operation, element int32) {
	h := j.h
	if e := &h.elements.all[element]; e.replaced && e.writer >= 0 && e.writer != id &&
		h.txns[e.writer].outcome.committed() {
		j.addAnomaly("G1b", forbids{committed, anybody}, id, func() (string, []string) {
			return fmt.Sprintf("A transaction read %s as the latest value of %s, but that was an intermediate write of another transaction.",
				h.elements.name(element), shown(h.keys[op.key()].name)), h.describe(e.writer, id)
		})
	}
}

// future reports that a transaction read an element before writing it.
func (j *analysis) future(id, element int32) {
	h := j.h
	j.addAnomaly("future-read", forbids{committed, anybody}, id, func() (string, []string) {
		return fmt.Sprintf("A transaction read %s in %s before it wrote it.", h.elements.name(element),
			shown(h.keys[h.elements.all[element].key].name)), h.describe(id)
	})
}

func wrote(ops []operation, element int32) bool {
	return slices.ContainsFunc(ops, func(op operation) bool { return op.kind() != reads && op.arg == element })
}

func (j *analysis) internal(id int32, op operation, missed bool) {
	h := j.h
	if missed {
		j.addAnomaly("phantom", forbids{atomic, anybody}, id, func() (string, []string) {
			return fmt.Sprintf("A transaction found %s in one scan or read, but not in another.", shown(h.keys[op.key()].name)),
				h.describe(id)
		})
		return
	}
	j.addAnomaly("internal", forbids{atomic, anybody}, id, func() (string, []string) {
		return fmt.Sprintf("A transaction read %s in %s, which contradicts its own earlier read or write of that key.",
			h.version(op), shown(h.keys[op.key()].name)), h.describe(id)
	})
}

// wroteFirst reports whether a transaction wrote element before other.
func (h *History) wroteFirst(txn, element, other int32) bool {
	for _, op := range h.of(txn) {
		if op.kind() != reads && (op.arg == element || op.arg == other) {
			return op.arg == element
		}
	}
	return false
}

// orders finds duplicate elements in lists, reads with incompatible orders, reordered appends, and appends on top of a
// failed transaction's element.
func (j *analysis) orders() {
	h := j.h
	for _, r := range h.doubled {
		if h.keys[h.elements.all[r.element].key].twice != 0 {
			continue // the element may have been appended twice
		}
		j.addAnomaly("doubled", forbids{uncommitted, anybody}, r.txn, func() (string, []string) {
			return fmt.Sprintf("A transaction read %s twice in %s.", h.elements.name(r.element),
				shown(h.keys[h.elements.all[r.element].key].name)), h.describe(r.txn)
		})
	}
	for i := range h.txns {
		if len(h.odd) == 0 {
			break
		}
		for _, op := range h.of(int32(i)) {
			if op.kind() == reads && op.arg < 0 {
				j.addAnomaly("incompatible-order", forbids{committed, anybody}, int32(i),
					func() (string, []string) { return h.describeIncompatibleReads(int32(i), op) })
			}
		}
	}
	for i := range h.keys {
		failed, before := int32(-1), int32(-1)
		j.halves(&h.keys[i])
		for _, element := range h.keys[i].order {
			by := h.elements.all[element].writer
			if by < 0 {
				continue
			}
			if before >= 0 && !h.keys[i].odd && h.txns[by].outcome.committed() && h.elements.all[before].writer == by &&
				h.wroteFirst(by, element, before) {
				at := forbids{uncommitted, anybody}
				if h.txns[by].outcome == seen {
					at.strength = committed // otherwise it may have aborted
				}
				j.addAnomaly("reordered", at, by, func() (string, []string) {
					return fmt.Sprintf("%s holds %s before %s, although one transaction appended them in the opposite order.",
							shown(h.keys[i].name), h.elements.name(before), h.elements.name(element)+h.citeReader(int32(i), element)),
						h.describe(by)
				})
			}
			before = element
			if h.txns[by].outcome == refused {
				failed = element
			} else if failed >= 0 {
				j.addAnomaly("dirty-update", forbids{committed, anybody}, by, func() (string, []string) {
					return fmt.Sprintf("A transaction appended %s to %s after %s%s, although the transaction that wrote %[3]s had failed.",
							h.elements.name(element), shown(h.keys[i].name), h.elements.name(failed), h.citeReader(int32(i), element)),
						h.describe(h.elements.all[failed].writer, by)
				})
				j.addRefusal("dirty-update", h.elements.all[failed].writer)
				failed = -1
			}
		}
	}
}

// halves finds a transaction of which a later append to a list is present but an earlier one is missing.
func (j *analysis) halves(k *key) {
	h := j.h
	for _, element := range k.order {
		by := h.elements.all[element].writer
		if !k.checked() || by < 0 || !h.txns[by].outcome.committed() {
			continue
		}
		for _, op := range h.of(by) {
			if op.kind() != appends || &h.keys[op.key()] != k || op.arg == element {
				continue
			}
			if h.elements.all[op.arg].place < 0 && h.wroteFirst(by, op.arg, element) {
				j.addAnomaly("half", forbids{committed, anybody}, by, func() (string, []string) {
					return fmt.Sprintf("A transaction appended %s and then %s to %s, but the list contains only the second.",
						h.elements.name(op.arg), h.elements.name(element), shown(k.name)), h.describe(by)
				})
			}
		}
	}
}

// lost finds acknowledged appends that are missing from all final reads, which run after the replicas have had time to
// catch up. A level that allows stale reads would permit this, but it is reported at every level, because it is
// indistinguishable from data loss.
func (j *analysis) lost() {
	h := j.h
	if h.Settled == 0 {
		return
	}
	type read struct{ length, by int32 } // the longest final read: its length plus one, and its transaction
	last := make([]read, len(h.keys))
	each := func(settled bool, visit func(id int32, op operation)) {
		for i, t := range h.txns {
			if t.outcome == acknowledged && settled == (t.begin >= h.Settled) {
				for _, op := range h.of(int32(i)) {
					visit(int32(i), op)
				}
			}
		}
	}
	each(true, func(id int32, op operation) {
		if l := &last[op.key()]; op.kind() == reads && op.arg+1 > l.length {
			*l = read{op.arg + 1, id}
		}
	})
	each(false, func(id int32, op operation) {
		k, l := &h.keys[op.key()], last[op.key()]
		if op.kind() != appends || !k.checked() || l.length == 0 {
			return
		}
		if place := h.elements.all[op.arg].place; place < 0 || place >= l.length-1 {
			j.addAnomaly("lost", forbids{uncommitted, anybody}, l.by, func() (string, []string) {
				return fmt.Sprintf("A transaction appended %s to %s, but the final read did not contain it.",
					h.elements.name(op.arg), shown(k.name)), h.describe(id, l.by)
			})
			j.found["lost"].Since = cmp.Or(j.found["lost"].Since, h.txns[id].end)
		}
	})
}
