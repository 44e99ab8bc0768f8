package fsm

import (
	"errors"
	"fmt"
)

// A state's feature level is the version of the rules by which it applies entries. All nodes switch levels at the same
// entry, a Raise, which the leader proposes once every member supports the new level. Until then, the leader proposes
// no command that requires it.
const (
	// FirstLevel has the rules that apply until the log sets a level.
	FirstLevel = 1
	// SessionsStay adds transactions, and stops evicting sessions to make room for others.
	SessionsStay = 2
	// ManyTouched adds TouchAll, and keeps a replaced voter in the configuration until its replacement is a voter.
	ManyTouched = 3
	// LatestLevel is the highest level that this version supports.
	LatestLevel = 3
)

// errNewerLevel means that an entry or snapshot requires a feature level that this version does not support.
var errNewerLevel = errors.New("fsm: written by a newer version; run that version on this node again")

// Needs returns the lowest feature level at which c may be proposed.
func (c Command) Needs() uint64 {
	switch {
	case c.Op == TouchAll:
		return ManyTouched
	case c.Op == OpenSession && c.Most != 0, c.Op == Transact, c.Op == Touch:
		return SessionsStay
	}
	return FirstLevel
}

// Level returns the state's feature level.
func (s *KV) Level() uint64 { return s.level }

// BeginAt sets the initial feature level, before the first entry is applied. It must be the same on all nodes.
func (s *KV) BeginAt(level uint64) {
	if s.applied != 0 || level < FirstLevel || level > LatestLevel {
		panic(fmt.Sprintf("fsm: a state at entry %d cannot begin at level %d", s.applied, level))
	}
	s.level = level
}

func checkLevel(level uint64) error {
	if level > LatestLevel {
		return fmt.Errorf("%w: it has level %d, but this version supports up to %d", errNewerLevel, level, LatestLevel)
	}
	return nil
}
