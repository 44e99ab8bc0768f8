package store

import (
	"errors"
	"fmt"

	"coup/raftnode/raft"
	"coup/raftnode/wire"
)

// ErrNotEmpty is returned by Bootstrap if the store has already been bootstrapped. The store is unchanged.
var ErrNotEmpty = errors.New("store: not empty")

// errNoBootstrap is returned for a write to a store that has not been bootstrapped.
var errNoBootstrap = errors.New("store: not bootstrapped")

// An extent is the summary of a store's content that is needed to validate writes. Both store implementations share it.
// The zero extent describes an empty store.
type extent struct {
	bootstrapped bool
	base         raft.Base
	hardState    raft.HardState
	end          chain         // the last entry, or the base
	snapshot     raft.Snapshot // the latest; base.Index <= snapshot.Index <= end.index; zero when there is none
	taken        content       // the chunks written by TakeChunk so far
	receiving    raft.Snapshot // the snapshot being received through Gather; zero if none
	received     content       // the chunks received so far
}

// after validates a Save of hs and entries, and returns the resulting extent. A store accepts nothing that Load would
// reject. at is called with an index in [base, end].
func (x extent) after(hs *raft.HardState, entries []raft.Entry, at func(index uint64) (chain, error)) (extent, error) {
	if !x.bootstrapped {
		return x, errNoBootstrap
	}
	if hs != nil {
		if err := wire.HardState.Check(*hs); err != nil {
			return x, fmt.Errorf("store: refusing to save: %w", err)
		}
		x.hardState = *hs
	}
	if len(entries) > 0 {
		first := entries[0].Index
		switch {
		case first <= x.base.Index || first > x.end.index+1:
			return x, fmt.Errorf("store: entry %d does not fit a log from %d to %d", first, x.base.Index+1, x.end.index)
		case first <= x.snapshot.Index:
			return x, fmt.Errorf("store: entry %d is covered by the snapshot at %d", first, x.snapshot.Index)
		}
		c, err := at(first - 1)
		if err != nil {
			return x, err
		}
		for _, e := range entries {
			if err := wire.Entry.Check(e); err != nil {
				return x, fmt.Errorf("store: refusing to save: %w", err)
			}
			if c, err = c.next(e); err != nil {
				return x, fmt.Errorf("store: refusing to save: %w", err)
			}
		}
		x.end = c
	}
	if err := x.termsHold(); err != nil {
		return x, fmt.Errorf("store: refusing to save: %w", err)
	}
	return x, nil
}

// termsHold checks that no term in the log or snapshot exceeds the hard state's term.
func (x extent) termsHold() error {
	if x.end.index > x.base.Index && x.end.term > x.hardState.Term {
		return fmt.Errorf("entry %d has term %d, but the hard state has only term %d", x.end.index, x.end.term, x.hardState.Term)
	}
	if x.snapshot.Term > x.hardState.Term {
		return fmt.Errorf("the snapshot at %d has term %d, but the hard state has only term %d",
			x.snapshot.Index, x.snapshot.Term, x.hardState.Term)
	}
	return nil
}

// holds checks the bounds of a read of [lo, hi).
func (x extent) holds(lo, hi uint64) error {
	if lo <= x.base.Index || lo > hi || hi > x.end.index+1 {
		return fmt.Errorf("store: entries [%d, %d) are not in a log from %d to %d", lo, hi, x.base.Index+1, x.end.index)
	}
	return nil
}

// bootstrap returns the extent of an empty log that starts from base, and the encoding of base. The extent holds a deep
// copy of base.
func bootstrap(base raft.Base) (extent, []byte, error) {
	if base.Index > 0 {
		return extent{}, nil, fmt.Errorf("store: bootstrapping: the log starts after entry %d, but there is no snapshot",
			base.Index)
	}
	encoded, err := wire.Base.Write(nil, base)
	if err == nil {
		base, err = wire.Base.Read(encoded)
	}
	if err != nil {
		return extent{}, nil, fmt.Errorf("store: bootstrapping: %w", err)
	}
	return extent{bootstrapped: true, base: base, end: chainOf(base)}, encoded, nil
}

// state returns the result of Load for x.
func (x extent) state(configurations []raft.Entry) raft.State {
	s := raft.State{
		HardState: x.hardState, Base: x.base, Last: x.end.index, Configurations: configurations, Snapshot: x.snapshot,
	}
	if x.receiving.Index > 0 {
		next, checksum := x.received.resume(x.receiving.Chunks)
		s.Received = raft.Received{Snapshot: x.receiving, Next: next, Checksum: checksum}
	}
	return s
}

// budget limits the total data size of the entries in one read. The first entry always fits.
type budget struct{ left int }

func (b *budget) fits(e raft.Entry, first bool) bool {
	b.left -= len(e.Data)
	return first || b.left >= 0
}
