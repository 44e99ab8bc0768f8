package txn

import (
	"cmp"
	"slices"
	"time"
)

// Blind writes to a register, whose transactions had not read the key, can be ordered only through a level's other
// guarantees. If transactions respect real time or process order and read the latest version, then a version that was
// observed earlier precedes one that was observed later. Every transaction that wrote or read the former then precedes
// the writer of the latter.

// A follower records that one version of a register is later than another, as derived from process order, real time or
// inference.
type follower struct {
	version, later int32 // element indexes
	why            dependency
	witness        int32 // for an inferred order, the transaction that saw one before the other
}

// A span bounds when a version was current. known is the earliest completion of a transaction that wrote or read it,
// and last is the latest start of one.
type span struct{ known, last time.Duration }

// maxUnordered limits how many mutually unordered versions of a key are tracked. Exceeding it takes more clients than
// that writing one key concurrently.
const maxUnordered = 16

// findFollowers derives version orders for registers from process order and real time.
func (g *graph) findFollowers() {
	h := g.h
	if !slices.ContainsFunc(h.keys, func(k key) bool { return k.register && k.checked() }) {
		return
	}
	spans := make([]span, len(h.elements.all))
	for i := range spans {
		spans[i] = span{never, -1}
	}
	type place struct {
		process int
		key     int32
	}
	type visit struct{ version, txn int32 }
	latest := make(map[place]visit) // the version that each process saw last, by key
	for i := range h.txns {
		t := &h.txns[i]
		if !t.outcome.committed() {
			continue
		}
		for _, op := range h.of(int32(i)) {
			if k := &h.keys[op.key()]; !k.register || !k.checked() || op.kind() == reads &&
				(op.arg == 0 || t.outcome != acknowledged) {
				continue
			}
			version := op.arg
			if op.kind() == reads {
				version--
			}
			s := &spans[version]
			s.known, s.last = min(s.known, h.end(int32(i))), max(s.last, t.begin)
			at := place{t.process, op.key()}
			if before, any := latest[at]; any && before.txn != int32(i) {
				g.follow(before.version, version, inSession)
			}
			latest[at] = visit{version, int32(i)}
		}
	}
	g.findLater(spans)
	slices.SortFunc(g.followers, follower.compare)
	g.followers = slices.CompactFunc(g.followers, follower.same)
}

// findLater derives version orders from real time.
func (g *graph) findLater(spans []span) {
	type moment struct {
		key   int32
		at    time.Duration
		known int8 // 1 for the version's span.known, and 0 for its span.last
		of    int32
	}
	var moments []moment
	for i, s := range spans {
		if s.last >= 0 {
			key := g.h.elements.all[i].key
			moments = append(moments, moment{key, s.last, 0, int32(i)})
			if s.known != never {
				moments = append(moments, moment{key, s.known, 1, int32(i)})
			}
		}
	}
	slices.SortFunc(moments, func(a, b moment) int {
		// At equal times, starts sort first, because a transaction that completes as another starts is concurrent with
		// it.
		return cmp.Or(cmp.Compare(a.key, b.key), cmp.Compare(a.at, b.at), cmp.Compare(a.known, b.known),
			cmp.Compare(a.of, b.of))
	})
	var open []int32 // the known versions that no other known version follows
	for i, m := range moments {
		if i > 0 && moments[i-1].key != m.key {
			open = open[:0]
		}
		if m.known == 0 {
			for _, before := range open {
				g.follow(before, m.of, inTime)
			}
			continue
		}
		open = slices.DeleteFunc(open, func(before int32) bool {
			earlier := spans[before].known < spans[m.of].last
			if earlier {
				g.follow(before, m.of, inTime)
			}
			return earlier
		})
		if len(open) == maxUnordered {
			open = slices.Delete(open, 0, 1)
		}
		open = append(open, m.of)
	}
}

// follow records that later follows version.
func (g *graph) follow(version, later int32, why dependency) {
	if f := (follower{version: version, later: later, why: why}); g.isInformative(f) {
		g.followers = append(g.followers, f)
	}
}

// isInformative reports whether a version order adds information to what is already known about the versions' writers.
func (g *graph) isInformative(f follower) bool {
	all := g.h.elements.all
	by := all[f.later].writer
	return f.version != f.later && by >= 0 && by != all[f.version].writer && by != g.replacer(f.version) &&
		g.h.txns[by].outcome.committed()
}

func (f follower) compare(o follower) int {
	return cmp.Or(cmp.Compare(f.version, o.version), cmp.Compare(f.later, o.later), cmp.Compare(f.why, o.why))
}

func (f follower) same(o follower) bool { return f.version == o.version && f.later == o.later }

// wroteLast returns the transaction that read and replaced a version of a register, or else the one that wrote it, or
// -1. The writer of any later version follows that transaction.
func (g *graph) wroteLast(version int32) int32 {
	if by := g.replacer(version); by >= 0 {
		return by
	}
	if by := g.h.elements.all[version].writer; by >= 0 && g.h.txns[by].outcome.committed() {
		return by
	}
	return -1
}

// replacer returns the transaction that read and then replaced a version of a register. It returns -1 if none did, or
// if several may have.
func (g *graph) replacer(version int32) int32 {
	if g.lossy {
		return -1
	}
	return g.h.elements.all[version].place
}
