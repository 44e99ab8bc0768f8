package register

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"coup/checker/internal/hist"
	"coup/history"
)

// maxAlternatives is how many of the most recently written values are tried as alternative results of a read.
const maxAlternatives = 12

// alternatives returns the values that a read completing at end could legally return, oldest first. It must be called
// before b processes that completion.
func (b *blocks) alternatives(read *pending, end time.Duration) (could []history.Value) {
	wrote := make(map[history.Value]int64, b.values.len()+len(b.unknown))
	for value, w := range b.values.all() {
		wrote[value] = -1
		if w.by != nil {
			wrote[value] = w.by.index
		}
	}
	for value, change := range b.unknown {
		wrote[value] = change.index
	}
	values := slices.SortedFunc(maps.Keys(wrote), func(a, b history.Value) int { return cmp.Compare(wrote[a], wrote[b]) })
	for _, value := range values[max(0, len(values)-maxAlternatives):] {
		fork := b.clone()
		if fork.observe(fork.pendings[read], value, end); !fork.decided() {
			could = append(could, value)
		}
	}
	return could
}

// legalResults returns the values that the last operation to complete could legally have returned, if it is a read.
// Unlike alternatives, it works if values are written more than once.
func legalResults(ctx context.Context, beginning []history.Op) (could []history.Value) {
	const most = 5000 // limit on operations, since they are checked once per value
	at := -1
	for i, op := range beginning {
		if op.Return != history.Never && (at < 0 || op.Return >= beginning[at].Return) {
			at = i
		}
	}
	if at < 0 || beginning[at].F != history.Read || len(beginning) > most {
		return nil
	}
	tried := slices.Clone(beginning)
	values := []history.Value{history.Absent{}}
	for _, op := range slices.Backward(beginning) {
		if _, value := hist.Arguments(&op); op.F != history.Read && len(values) <= maxAlternatives &&
			!slices.Contains(values, value) {
			values = append(values, value)
		}
	}
	for _, value := range slices.Backward(values) {
		tried[at].Out = value
		if follow(ctx, tried) == Linearizable {
			could = append(could, value)
		}
	}
	return could
}

// A fork is a deep copy of blocks, which can process further operations without affecting the original.
type fork struct {
	blocks
	pendings map[*pending]*pending // copies, by their originals
	writes   map[*written]*written
	sets     map[*block]*block
}

func (b *blocks) clone() *fork {
	f := &fork{blocks: *b, pendings: map[*pending]*pending{}, writes: map[*written]*written{}, sets: map[*block]*block{}}
	f.queriedRead, f.failedCAS = -1, nil
	f.values = valueTable{}
	for value, w := range b.values.all() {
		f.values.set(value, f.written(w))
	}
	f.unknown = maps.Clone(b.unknown)
	f.open = make([]*pending, len(b.open))
	for i, p := range b.open {
		f.open[i] = f.pending(p)
	}
	f.newest = f.latest(b.newest)
	return f
}

func (f *fork) written(w *written) *written {
	c, fresh := copied(f.writes, w)
	if fresh {
		c.by, c.block, c.from = f.pending(w.by), f.block(w.block), f.written(w.from)
	}
	return c
}

func (f *fork) pending(p *pending) *pending {
	c, fresh := copied(f.pendings, p)
	if fresh {
		c.written, c.before = f.written(p.written), f.latest(p.before)
	}
	return c
}

func (f *fork) block(b *block) *block {
	c, _ := copied(f.sets, b)
	return c
}

// copied returns the unique copy of original, and whether this call created it.
func copied[T any](copies map[*T]*T, original *T) (c *T, fresh bool) {
	if copies[original] == nil && original != nil {
		c := *original
		copies[original], fresh = &c, true
	}
	return copies[original], fresh
}

func (f *fork) latest(l latest) latest { return latest{f.block(l[0]), f.block(l[1])} }
