package txn

import (
	"fmt"
	"slices"
	"strings"
)

// A Level is an isolation level.
type Level struct {
	Name  string
	Means string // what it guarantees, as a lowercase phrase without a period
	at    forbids
}

// forbids is a point in the two-dimensional order of isolation levels. For a level, it says how much the level forbids.
// For an anomaly, it is the weakest level that forbids it: so does every level that is at least as strong in both
// dimensions.
type forbids struct {
	strength strength
	scope    scope
}

type strength int8

const (
	uncommitted strength = iota
	committed
	atomic
	causal
	prefix
	snapshot
	serial
)

// A scope says which order a level must respect in addition to the version order.
type scope int8

const (
	anybody  scope = iota
	session        // process order
	realtime       // real-time order
)

// counts returns the dependencies whose cycles the level forbids.
func (f forbids) counts() dependency {
	kinds := [...]dependency{ww, clean, clean, clean, whole &^ update, whole, whole}[f.strength]
	if f.scope >= session {
		kinds |= process
	}
	if f.strength >= atomic {
		kinds |= inferred
	}
	if f.strength >= prefix {
		kinds |= virtual
		if f.scope >= session {
			kinds |= inSession | wroteInSession
		}
		if f.scope == realtime {
			kinds |= inTime | wroteInTime
		}
	}
	return kinds
}

func (f forbids) allows(anomaly forbids) bool {
	return anomaly.strength > f.strength || anomaly.scope > f.scope
}

var levels = []Level{
	{"read-uncommitted", "the writes of two transactions never interleave", forbids{uncommitted, anybody}},
	{"read-committed", "transactions read only committed writes", forbids{committed, anybody}},
	{"read-atomic", "a reader that sees one write of a transaction sees all of them", forbids{atomic, anybody}},
	{"snapshot-isolation",
		"each transaction reads from one snapshot, and no update is lost; PostgreSQL's repeatable read",
		forbids{snapshot, anybody}},
	{repeatable,
		"as Adya defines it: serializable, except that a scan may miss keys. PostgreSQL's level of this name is snapshot-isolation, and MariaDB's loses updates",
		forbids{serial, anybody}},
	{"serializable", "transactions appear to run in some serial order", forbids{serial, anybody}},
	{"strong-session-read-uncommitted", "read-uncommitted, respecting process order", forbids{uncommitted, session}},
	{"strong-session-read-committed", "read-committed, respecting process order", forbids{committed, session}},
	{"causal", "a transaction that sees another also sees everything that one saw, and each process sees its own earlier reads and writes",
		forbids{causal, session}},
	{"prefix", "each transaction reads from one snapshot, respecting process order, and updates may be lost",
		forbids{prefix, session}},
	{"strong-session-snapshot-isolation", "snapshot-isolation, respecting process order", forbids{snapshot, session}},
	{"strong-session-serializable", "serializable, respecting process order", forbids{serial, session}},
	{"strong-read-uncommitted", "read-uncommitted, respecting real-time order", forbids{uncommitted, realtime}},
	{"strong-read-committed", "read-committed, respecting real-time order", forbids{committed, realtime}},
	{"strong-snapshot-isolation", "snapshot-isolation, respecting real-time order", forbids{snapshot, realtime}},
	{"strict-serializable", "transactions appear to run in a serial order that respects real time", forbids{serial, realtime}},
}

// Strictest is the level that forbids all anomalies.
const Strictest = "strict-serializable"

// Levels returns all supported isolation levels.
func Levels() []Level { return slices.Clone(levels) }

// FindLevel returns the level with the given name.
func FindLevel(name string) (Level, error) {
	var names []string
	for _, l := range levels {
		if l.Name == name {
			return l, nil
		}
		names = append(names, l.Name)
	}
	return Level{}, fmt.Errorf("there is no isolation level %q: use %s", name, strings.Join(names, ", "))
}

// RealTime reports whether the level respects real-time order, and so forbids stale reads.
func (l Level) RealTime() bool { return l.at.scope == realtime }

// Forbids reports whether the level forbids an anomaly.
func (l Level) Forbids(a Anomaly) bool {
	return !l.at.allows(a.at) && !(a.byScan && l.Name == repeatable)
}

// repeatable is the level that ignores phantoms: it constrains only reads of explicitly named keys.
const repeatable = "repeatable-read"

// Holds reports whether the level forbids none of the anomalies.
func (l Level) Holds(all []Anomaly) bool { return !slices.ContainsFunc(all, l.Forbids) }

// Hold summarizes which levels the anomalies satisfy. hold lists the satisfied levels: all of those without process or
// real-time order, and only the strongest of the others. broken is the weakest violated level, with any that are
// equivalent to it.
func Hold(all []Anomaly) (hold, broken []Level) {
	for i, l := range levels {
		switch {
		case !l.Holds(all):
			if len(broken) == 0 || broken[0].at == l.at {
				broken = append(broken, l)
			}
		case l.at.scope == anybody || i+1 == len(levels) || levels[i+1].at.scope != l.at.scope || !levels[i+1].Holds(all):
			hold = append(hold, l)
		}
	}
	return hold, broken
}

// Proves reports whether finding no anomaly proves that a history satisfies the level. lists says whether the history
// uses only lists. In the other cases no complete algorithm is known that is always fast.
func (l Level) Proves(lists bool) bool {
	switch l.at.strength {
	case snapshot:
		return false
	case prefix, serial:
		return lists
	}
	return true
}
