package store

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"coup/raftnode/raft"
	"coup/raftnode/wire"
)

// generations identifies the sets of chunks in the database. Each snapshot's chunks are stored under their own
// generation number, so one snapshot replaces another by updating a reference, without rewriting any chunk. Zero means
// none.
type generations struct {
	latest   uint64
	received uint64
	taken    uint64 // not referenced on disk until it is published
	last     uint64 // the highest generation that may be on disk
	// State tables have their own sequence of generations.
	state     uint64 // the active table; 0 for the initial one, which needs no reference
	lastState uint64 // the highest table generation that may be on disk
}

// next returns an unused generation.
func (g *generations) next() uint64 {
	g.last++
	return g.last
}

// span is the key range [from, to).
type span struct{ from, to []byte }

func (s span) drop(b *pebble.Batch) error { return b.DeleteRange(s.from, s.to, nil) }

// Snapshot implements raft.Storage.
func (p *pebbleStore) Snapshot() (raft.Snapshot, error) {
	x, err := p.known()
	if err != nil {
		return raft.Snapshot{}, err
	}
	return x.snapshot, nil
}

// Chunk implements raft.Storage.
func (p *pebbleStore) Chunk(index, number uint64) (raft.Chunk, error) {
	x, err := p.known()
	if err != nil {
		return raft.Chunk{}, err
	}
	if err := x.chunkOf(index, number); err != nil {
		return raft.Chunk{}, err
	}
	value, closer, err := p.db.Get(keyOfChunk(p.content.latest, number))
	if errors.Is(err, pebble.ErrNotFound) {
		return raft.Chunk{}, p.corrupt("the snapshot", "chunk %d is missing", number)
	}
	if err != nil {
		return raft.Chunk{}, p.explain("the snapshot", fmt.Errorf("store: reading chunk %d: %w", number, err))
	}
	c, err := decodeChunk(value, number)
	if err != nil {
		err = p.corrupt("the snapshot", "%v", err)
	}
	return c, errors.Join(err, closer.Close())
}

// chunkOverhead is an upper bound on the bytes written in addition to a chunk's data.
const chunkOverhead = 512

// TakeChunk implements Store.
func (p *pebbleStore) TakeChunk(c raft.Chunk) error {
	x, err := p.known()
	if err != nil {
		return err
	}
	next, err := x.withChunk(c)
	if err == nil {
		g, begin := &p.content.generations, func(*pebble.Batch) error { return nil }
		if c.Number == 0 {
			old := g.taken
			g.taken = g.next()
			begin = func(b *pebble.Batch) error { return dropChunks(b, old) }
		}
		err = p.addChunk(&p.taking, g.taken, c, begin)
	}
	return p.settle(x, next, "writing a snapshot chunk", err)
}

// Publish implements Store.
func (p *pebbleStore) Publish(s raft.Snapshot) error {
	x, err := p.known()
	if err != nil {
		return err
	}
	next, err := x.publish(s, p.at)
	if err == nil {
		err = p.taking.settle()
	}
	if err == nil && next.receiving.Index == 0 {
		err = p.gathering.abandon()
	}
	if err == nil {
		g := p.content.generations
		err = p.commit(func(b *pebble.Batch) error {
			err := errors.Join(setSnapshot(b, keyLatest, g.taken, s), dropChunks(b, g.latest))
			g.latest, g.taken = g.taken, 0
			if next.receiving.Index == 0 && g.received != 0 {
				err = errors.Join(err, b.Delete([]byte(keyReceiving), nil), dropChunks(b, g.received))
				g.received = 0
			}
			return err
		})
		p.content.generations = g
	}
	return p.settle(x, next, "publishing a snapshot", err)
}

// Gather implements Store.
func (p *pebbleStore) Gather(g raft.ReceivedChunk) error {
	x, err := p.known()
	if err != nil {
		return err
	}
	next, err := x.gather(g)
	if err == nil {
		begin := func(*pebble.Batch) error { return nil }
		if g.Chunk.Number == 0 {
			old := p.content.received
			p.content.received = p.content.next()
			begin = func(b *pebble.Batch) error {
				return errors.Join(dropChunks(b, old), setSnapshot(b, keyReceiving, p.content.received, g.Snapshot))
			}
		}
		err = p.addChunk(&p.gathering, p.content.received, g.Chunk, begin)
	}
	return p.settle(x, next, "storing a received snapshot chunk", err)
}

// Install implements Store.
func (p *pebbleStore) Install(s raft.Snapshot, hs *raft.HardState) error {
	x, err := p.known()
	if err != nil {
		return err
	}
	next, err := x.install(s, hs)
	if err == nil {
		err = errors.Join(p.gathering.settle(), p.taking.abandon())
	}
	if err == nil {
		g := p.content.generations
		err = p.commit(func(b *pebble.Batch) error {
			return errors.Join(
				fillHardState(b, hs),
				setBase(b, s.Base),
				entriesSpan(x.base.Index+1, x.end.index).drop(b),
				setSnapshot(b, keyLatest, g.received, s),
				b.Delete([]byte(keyReceiving), nil),
				b.Delete(keyMark, nil),
				dropChunks(b, g.latest),
				dropChunks(b, g.taken),
			)
		})
		p.content.marks = marks{}
		p.content.generations = generations{latest: g.received, last: g.last, state: g.state, lastState: g.lastState}
	}
	return p.settle(x, next, "installing a snapshot", err)
}

// Compact implements Store.
func (p *pebbleStore) Compact(base raft.Base) error {
	x, err := p.known()
	if err != nil {
		return err
	}
	next, err := x.compact(base, p.at)
	if err == nil && next.base.Index > x.base.Index {
		err = p.commit(func(b *pebble.Batch) error {
			return errors.Join(setBase(b, base), entriesSpan(x.base.Index+1, base.Index).drop(b))
		})
		p.content.marks.dropTo(base.Index)
	}
	return p.settle(x, next, "compacting the log", err)
}

// sweep deletes unreferenced key ranges.
func (p *pebbleStore) sweep(useless []span) error {
	if len(useless) == 0 {
		return nil
	}
	err := p.apply(64*len(useless), func(b *pebble.Batch) error {
		for _, s := range useless {
			if err := s.drop(b); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		p.failed = fmt.Errorf("store: freeing space: %w", err)
	}
	return p.failed
}

func setBase(b *pebble.Batch, base raft.Base) error {
	value, err := wire.Base.Write(nil, base)
	if err != nil {
		return err
	}
	return b.Set([]byte(keyBase), value, nil)
}

func setSnapshot(b *pebble.Batch, key string, generation uint64, s raft.Snapshot) error {
	value, err := wire.Snapshot.Write(nil, s)
	if err != nil {
		return err
	}
	return b.Set([]byte(key), append(binary.BigEndian.AppendUint64(nil, generation), value...), nil)
}

// addChunk writes a chunk to its generation, whose earlier chunks may come from a previous process. Chunk 0 abandons
// the bulk in k, starts a new one, and applies the writes of begin.
func (p *pebbleStore) addChunk(k **bulk, generation uint64, c raft.Chunk, begin func(*pebble.Batch) error) error {
	value, err := wire.Chunk.Write(nil, c)
	if err != nil {
		return err
	}
	first, key := c.Number == 0, keyOfChunk(generation, c.Number)
	if first {
		if err := (*k).abandon(); err != nil {
			return err
		}
	}
	if first || *k == nil {
		*k = p.newBulk()
	}
	direct := !(*k).takes(len(value))
	if first || direct {
		err = p.apply(chunkOverhead+len(value), func(b *pebble.Batch) error {
			if err := begin(b); err != nil || !direct {
				return err
			}
			return b.Set(key, value, nil)
		})
	}
	if err == nil && !direct {
		err = (*k).set(key, value)
	}
	return err
}

func dropChunks(b *pebble.Batch, generation uint64) error {
	if generation == 0 {
		return nil
	}
	return chunksSpan(generation, 0).drop(b)
}

// decodeSnapshot is the inverse of setSnapshot.
func decodeSnapshot(value []byte) (generation uint64, s raft.Snapshot, err error) {
	if len(value) < 8 {
		return 0, raft.Snapshot{}, fmt.Errorf("a snapshot reference of %d bytes is malformed", len(value))
	}
	s, err = wire.Snapshot.Read(value[8:])
	return binary.BigEndian.Uint64(value), s, err
}

// decodeChunk is the inverse of addChunk.
func decodeChunk(value []byte, number uint64) (raft.Chunk, error) {
	c, err := wire.Chunk.Read(value)
	if err != nil {
		return raft.Chunk{}, fmt.Errorf("chunk %d: %w", number, err)
	}
	if c.Number != number {
		return raft.Chunk{}, fmt.Errorf("found chunk %d in place of chunk %d", c.Number, number)
	}
	return c, nil
}

func keyOfChunk(generation, number uint64) []byte {
	key := binary.BigEndian.AppendUint64([]byte(prefixChunk), generation)
	return binary.BigEndian.AppendUint64(key, number)
}

// chunksSpan returns the key range of a generation's chunks, starting at number from.
func chunksSpan(generation, from uint64) span {
	return span{keyOfChunk(generation, from), keyOfChunk(generation+1, 0)}
}

// entriesSpan returns the key range of the entries from first to last, inclusive.
func entriesSpan(first, last uint64) span { return span{keyOf(first), keyOf(last + 1)} }
