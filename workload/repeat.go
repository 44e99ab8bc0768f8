package workload

import (
	"fmt"
	"slices"
	"strings"

	"coup/checker/requests"
	"coup/history"
	"coup/workload/sqlspec"
)

// A Repeater is a Load that can send a refused request again. A run does so to tell an occasional refusal from a key or
// a form of statement that no longer works. Of any other Load, it repeats only reads.
//
// The methods are called from the goroutine that calls Next. One repetition is in flight at a time.
type Repeater interface {
	// Repeat returns a request like op, with new values where they must be unique. ok is false if there is none.
	Repeat(op Op) (again Op, ok bool)
	// Repeated reports the completion of such a request, or of a read of its key. Neither is passed to Completed.
	Repeated(history.Event)
}

// A Confirmer is a Load that may need more time after the notice Recovered, to confirm a suspicion.
type Confirmer interface {
	// Confirming reports whether the run should keep calling Next. It must become false eventually.
	Confirming() bool
}

// Repeat returns the repetition of one of a load's requests; see [Repeater].
func Repeat(load Load, op Op) (again Op, ok bool) {
	if r, can := load.(Repeater); can {
		return r.Repeat(op)
	}
	return op, !op.F.Changes()
}

func (g *readers) Repeat(op Op) (Op, bool)  { return g.Load.(Repeater).Repeat(op) }
func (g *readers) Repeated(e history.Event) { g.Load.(Repeater).Repeated(e) }
func (g *audits) Repeat(op Op) (Op, bool)   { return g.Load.(Repeater).Repeat(op) }
func (g *audits) Repeated(e history.Event)  { g.Load.(Repeater).Repeated(e) }

// Repeated implements Repeater for a load that needs no completions.
func (*pace) Repeated(history.Event) {}

func (*bank) Repeat(op Op) (Op, bool) { return op, true }
func (*ids) Repeat(op Op) (Op, bool)  { return op, true }

// Repeat implements Repeater. A key that holds nothing is first written, so that a cas or a delete has an effect.
func (g *Registers) Repeat(op Op) (Op, bool) {
	r := g.byKey[op.Key]
	if r == nil || op.F == history.Read {
		return op, r != nil
	}
	if op.F != history.Write && len(r.known) == 0 {
		op.F, op.Class = history.Write, ""
	}
	for n := 0; g.isLarge(r.value+1) != (op.Class == classLargeValue) && n < valuesPerKey; n++ {
		r.value++
	}
	again := g.operation(r, op.F)
	again.Class = op.Class
	return again, true
}

// Repeated implements Repeater.
func (g *Registers) Repeated(e history.Event) {
	r := g.byKey[e.Key]
	if r == nil {
		return
	}
	if g.ended(e); e.F == history.Read && e.Type == history.OK && e.Value == nil {
		r.known = nil
	}
}

func (g *growOnly) Repeat(op Op) (Op, bool) {
	if op.F.Changes() && op.Value != nil {
		o := g.byKey[op.Key]
		o.elements++
		op.Value = history.Int(o.elements)
	}
	return op, true
}

// Repeat leaves a new key to expire. Each attempt needs a new client, since the session of the last may have ended.
func (*ephemeral) Repeat(op Op) (Op, bool) {
	op.Last = requests.OpensSession(op.F, op.Value)
	return op, op.Last || op.F == history.Read
}

// Repeat dequeues after an enqueue that was refused again, since the queue may be full.
func (g *queue) Repeat(op Op) (Op, bool) {
	if op.F == history.Enqueue && g.full[op.Key] {
		return Op{F: history.Dequeue, Key: op.Key}, true
	}
	return g.rotating.Repeat(op)
}

func (g *queue) Repeated(e history.Event) {
	g.full[e.Key] = e.F == history.Enqueue && e.Type != history.OK
}

func (g *counter) Repeat(op Op) (Op, bool) {
	if op.F == history.Add {
		op.Value = g.add(g.byKey[op.Key]).Value
	}
	return op, true
}

// Repeat replaces a revision that the store need not have.
func (g *multiVersion) Repeat(op Op) (Op, bool) {
	available := func(revision int64) int64 {
		if revision < g.horizon.revision || !g.isAvailable(revision) {
			return g.latest.revision
		}
		return revision
	}
	switch revision, _ := history.RevisionArgument(op.Value); op.F {
	case history.ReadAt:
		op.Value = history.Int(available(revision))
	case history.ReadAtAndWrite:
		op.Value = g.readAtAndWrite(g.byKey[op.Key], available(revision)).Value
	case history.WatchStream:
		request, _ := history.ParseStreamRequest(op.Value)
		op.Value = history.StreamRequest{Starts: []int64{available(request.Starts[0])}, Duration: shortestStream}.Value()
	default:
		return g.growOnly.Repeat(op)
	}
	return op, true
}

func (g *multiVersion) Repeated(e history.Event) { g.acknowledged(e) }

// renewAppends returns a transaction with new elements. nested replaces an append to a key under an object's prefix.
func (g *appends) renewAppends(op Op, nested func(o *object, element history.Value) []history.Value) Op {
	var all []history.Value
	for _, part := range op.Value.(history.List).Elements() {
		parts := part.(history.List).Elements()
		switch key, _, isNested := strings.Cut(string(parts[1].(history.Text)), "/"); {
		case parts[0] != history.Text("append"):
			all = append(all, part)
		case isNested:
			all = append(all, nested(g.byKey[key], parts[2])...)
		default:
			all = append(all, g.byKey[key].append())
		}
	}
	op.Value = history.ListOf(all...)
	return op
}

func (g *appends) Repeat(op Op) (Op, bool) {
	return g.renewAppends(op, func(o *object, _ history.Value) []history.Value {
		o.beside++
		return []history.Value{appendOf(fmt.Sprintf("%s/%d", o.key, o.beside), 1)}
	}), true
}

// Repeat uses other items of the same groups. If a group has none left to delete, the transaction first inserts one.
func (g *sqlLoad) Repeat(op Op) (Op, bool) {
	return g.renewAppends(op, func(o *object, element history.Value) []history.Value {
		group, deletes := g.groupOf[o.key], element == history.Int(sqlspec.Deleted)
		if deletes && len(group.live) > 0 {
			return []history.Value{group.delete(len(group.live) - 1)}
		}
		group.elements++
		all := []history.Value{appendOf(group.item(group.elements), sqlspec.Inserted)}
		if deletes {
			all = append(all, appendOf(group.item(group.elements), sqlspec.Deleted))
		}
		return all
	}), true
}

func (g *sqlLoad) Repeated(e history.Event) { g.trackItems(e) }

// Repeat chooses any modifying operation for a refused one, since the state of the object may rule that one out.
func (g *randomLoad) Repeat(op Op) (Op, bool) {
	i := slices.IndexFunc(g.all, func(k *randomKey) bool { return k.name == op.Key })
	again := g.operation(g.all[i], g.pick(func(o Operation) bool {
		return op.F.Changes() && !o.ReadOnly || o.Name == op.F.String()
	}))
	again.Class, g.repeating = op.Class, request{g.all[i], again.Value}
	return again, g.failure == nil
}

func (g *randomLoad) Repeated(e history.Event) {
	if e.F.Changes() {
		g.ended(g.repeating, e)
	}
}
