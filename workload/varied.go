package workload

import (
	"math"
	"slices"
	"time"

	"coup/history"
)

// The shares of a varied register load, in percent of all operations. The rest is the usual mix on the active keys.
const (
	coldPercent   = 6 // writes to a new key that is not overwritten
	deletePercent = 3
	oldKeyPercent = 1
)

const (
	// manyColdKeys is the number of cold keys above which new ones become rarer. Their number then grows with the square
	// root of the run's length, which keeps the final reads short.
	manyColdKeys = 200
	// oldKeys is how many of the first cold keys are overwritten throughout the run.
	oldKeys = 4
	// largeColdPercent is the share of cold keys that get a large value, so that snapshots become large too.
	largeColdPercent = 10
	// valuesPerKey separates the value ranges of keys. The last three digits of a value count the writes to its key.
	valuesPerKey = 1000
	// headroom keeps the values of a key below 2^31, however often it is written.
	headroom = 10_000_000
	// deletionAge is how long after its first write a key may be deleted. By then no operation can still find the key's
	// initial absence, so the fast checker can tell the two absences apart.
	deletionAge = 2 * time.Second
	// sparedOneIn is the inverse of the share of keys that are saved for the final reads.
	sparedOneIn = 8
)

// varied is the part of Registers that exercises storage.
type varied struct {
	cold    []*keyState // written once, in order of creation
	old     []*keyState // the first keys that were written once; they are overwritten now and then
	deleted int         // cold keys for which a delete was invoked
}

// vary makes the load varied.
func (g *Registers) vary() {
	g.generate = g.chooseVaried
	g.rare = append(g.rare, g.overwriteOld)
	if g.options.Capabilities.Delete {
		g.rare = append(g.rare, g.deleteLatest)
	}
	if g.options.ValueSize != nil {
		g.rare = append(g.rare, func() (Op, bool) { return g.writeCold(true), true })
	}
}

// firstValue chooses the number above which the values of a new key count. Its magnitude varies up to 31 bits, the most
// that a client which declares nothing can be expected to store.
func (g *Registers) firstValue() int64 {
	most := int64(math.MaxInt32-headroom) / valuesPerKey
	return g.random.Int64N(most>>g.random.IntN(3)>>(4*g.random.IntN(4))) * valuesPerKey
}

// chooseVaried chooses the next operation of a varied load.
func (g *Registers) chooseVaried(process int) Op {
	op, ok := Op{}, false
	switch roll := g.random.IntN(100); {
	case len(g.old) < oldKeys && roll < 50:
		op, ok = g.writeCold(false), true
	case roll < coldPercent:
		if ok = g.random.IntN(len(g.cold)+1) < manyColdKeys; ok {
			op = g.writeCold(g.random.IntN(100) < largeColdPercent && !g.options.SmallColdValues)
		}
	case roll < coldPercent+deletePercent:
		op, ok = g.deleteAny()
	case roll < coldPercent+deletePercent+oldKeyPercent:
		op, ok = g.overwriteOld()
	}
	if !ok {
		op = g.choose(process)
	}
	return op
}

// isLarge reports whether the client stores a value as a large string.
func (g *Registers) isLarge(value int64) bool {
	return g.options.ValueSize != nil && g.options.ValueSize(value) >= largeValue
}

// writeCold writes a key that holds nothing and is then left alone. If a write is lost, no later write hides that.
func (g *Registers) writeCold(large bool) Op {
	// While the cluster refuses writes, one key is enough.
	if n := len(g.cold); n == 0 || g.cold[n-1].written || g.cold[n-1].pending+g.cold[n-1].open > 0 ||
		g.cold[n-1].ops >= g.options.OpsPerKey/2 {
		r := g.create()
		r.cold = true
		g.cold = append(g.cold, r)
	}
	r := g.cold[len(g.cold)-1]
	for skipped := 0; !g.suitsColdKey(r.value+1, large) && skipped < valuesPerKey; skipped++ {
		r.value++
	}
	return g.operation(r, history.Write)
}

// suitsColdKey reports whether a value has the size that a cold key should get.
func (g *Registers) suitsColdKey(value int64, large bool) bool {
	switch {
	case g.options.ValueSize == nil:
		return true
	case large:
		return g.isLarge(value)
	}
	return !g.options.SmallColdValues || g.options.ValueSize(value) == 0
}

// overwriteOld writes a key that was first written at the start of the run.
func (g *Registers) overwriteOld() (Op, bool) {
	var free []*keyState
	for _, r := range g.old {
		if r.pending == 0 && (g.recovered || r.open < g.options.OpenPerKey && r.ops < g.options.OpsPerKey) {
			free = append(free, r)
		}
	}
	if len(free) == 0 {
		return Op{}, false
	}
	r := free[g.random.IntN(len(free))]
	op := g.operation(r, history.Write)
	op.Class = classOldKey
	return op, true
}

// untouched reports whether r is a cold key that holds the value of its only acknowledged write.
func (r *keyState) untouched() bool { return r.cold && r.written && !r.deleted }

// deleteAny deletes an active key, which is then written again, or a cold key, which stays deleted. A node that missed
// the delete and catches up from a snapshot must not keep the key. A key is deleted at most once.
func (g *Registers) deleteAny() (Op, bool) {
	if !g.options.Capabilities.Delete {
		return Op{}, false
	}
	r := g.active[g.random.IntN(len(g.active))]
	if 3*g.deleted < len(g.cold) && g.random.IntN(3) > 0 {
		if r = g.cold[g.random.IntN(len(g.cold))]; !r.cold {
			return Op{}, false
		}
	}
	if !r.written || r.deleted || g.next-r.writtenAt < deletionAge || r.open+r.pending >= g.options.OpenPerKey {
		return Op{}, false
	}
	return g.delete(r), true
}

// deleteLatest deletes the newest cold key, which reveals the least about earlier faults.
func (g *Registers) deleteLatest() (Op, bool) {
	for _, r := range slices.Backward(g.cold) {
		if r.untouched() {
			return g.delete(r), true
		}
	}
	return g.writeCold(false), true
}

func (g *Registers) delete(r *keyState) Op {
	if r.deleted = true; r.cold {
		g.deleted++
	}
	op := g.operation(r, history.Delete)
	op.Class = classDelete
	return op
}

// acknowledged records that a write to r has taken effect.
func (g *Registers) acknowledged(r *keyState, e history.Event) {
	if e.F == history.Delete {
		r.known = nil
	} else if !r.written {
		r.written, r.writtenAt = true, e.Time
	}
	if len(g.old) < oldKeys && r.untouched() {
		r.cold, g.old = false, append(g.old, r)
	}
}

// freeze retires these keys if they are active, so that their last writes stay visible to later reads.
func (g *Registers) freeze(keys []string) {
	for _, key := range keys {
		g.retire(g.byKey[key])
	}
}

// spared reports whether a key is saved for the final reads. In many systems a read repairs other replicas or fills a
// cache, so reading every old key during the run could hide that one replica has lost it.
func (g *Registers) spared(key string) bool { return g.byKey[key].spared }
