package requests

import (
	"slices"
	"time"

	"coup/history"
)

const (
	// FirstRepeatProcess is the first process number of repetitions. It is far above those of any load.
	FirstRepeatProcess = 1 << 22
	// ServingTime is how long after a success a node counts as serving reads, or changes.
	ServingTime = 5 * time.Second
	// MinTries is the number of failures from which a streak is not a coincidence.
	MinTries = 5
	// Nodes share their keys if at least minTurns, and one in turnShare, of the successes on a key were at another node
	// than the previous one.
	minTurns, turnShare = 10, 20
)

// A Ledger is the table of obligations. It derives the streaks of each kind from completions.
type Ledger struct {
	// Members, unless nil, lists the only nodes at which each kind must work. Requests to a node that has been removed
	// can still succeed, if the client retries them elsewhere.
	Members []string
	// MaxValues is the number of refused values that a run follows at a time, in order to repeat them. If it is 0, the
	// ledger follows those that the run has repeated.
	MaxValues int
	// MinOutage is the length from which [Ledger.Outages] keeps a streak that has ended. If it is 0, none is kept.
	MinOutage time.Duration
	// Shares takes its requests separately, because a run leaves out its repetitions.
	Shares Shares

	services map[Kind]*service
	order    []*service // by first request
	routes   map[route][]*service

	sessions bool     // every change belongs to a session
	expected []string // see IsExpected

	period  int                      // of the latest request; see Enter
	serving map[access]time.Duration // the latest success since the last excuse
	worked  map[Kind]success         // the latest one
	sharing map[bool]sharing         // by Kind.Changes
	servers map[history.F]*servers
	open    map[Kind]*Streak
	values  int       // the open streaks whose kind is a value
	streaks []*Streak // oldest first
	kinds   []Kind    // of the latest request
}

// An access is the reads or the changes of one node.
type access struct {
	node    string
	changes bool
}

type success struct {
	node string
	at   time.Duration
}

type sharing struct{ successes, turns int }

func (s sharing) shared() bool { return s.turns >= max(minTurns, s.successes/turnShare) }

// NewLedger returns a ledger for the objects of a model. expected holds the errors that the system declares.
func NewLedger(model string, expected []string) *Ledger {
	return &Ledger{sessions: model == "ephemeral", expected: expected, serving: map[access]time.Duration{},
		worked: map[Kind]success{}, sharing: map[bool]sharing{}, open: map[Kind]*Streak{},
		servers:  map[history.F]*servers{},
		services: map[Kind]*service{}, routes: map[route][]*service{}, Shares: newShares(expected)}
}

// Add takes the next completion. excused means that it overlaps an excuse from serving. Add reports whether it is a
// refusal that nothing explains. A node that has not served since the last excuse may be starting, or be a follower.
func (l *Ledger) Add(op *history.Op, excused bool) (unexplained bool) {
	l.AddToServices(op)
	if excused {
		clear(l.serving)
	}
	l.kinds = l.kinds[:0]
	if IsAudit(op) {
		return false
	}
	l.followServers(op)
	of, refused := access{op.Asked, Changes(op)}, Refused(op)
	if !slices.Contains(stateful, op.F) && !(l.sessions && of.changes) {
		l.kinds = appendKinds(l.kinds, op, of.changes)
	} else if OpensSession(op.F, op.In) {
		l.followOpening(op)
	} else if op.F == history.Acquire && op.Outcome == history.OK { // it shows which nodes share a lock
		l.succeed(Kind{Operation: op.F, Changes: true, Key: op.Key}, op)
	}
	expected := refused && IsExpected(op.Error, l.expected)
	for _, k := range l.kinds {
		switch {
		case k.Value != 0:
			l.followValue(k, op)
		case !refused, expected && k.Custom() && op.Outcome == history.Fail:
			l.succeed(k, op)
		case l.Serves(op.Asked, of.changes, op.Invoke) && !l.atFollower(op):
			if l.open[k] != nil || l.open[k.at(op.Asked)] == nil { // else it is known to work at other nodes
				l.fail(k, op)
			}
			if l.Shared(of.changes) && !l.servers[op.F].leaderOnly() && !expected &&
				(l.Members == nil || slices.Contains(l.Members, op.Asked)) {
				l.fail(k.at(op.Asked), op)
			}
		}
	}
	if op.Outcome == history.OK && !excused {
		l.serving[of] = op.Return
	}
	_, served := l.serving[of]
	return refused && served && !l.atFollower(op)
}

// LatestKey takes the operation of the request that was added last, and returns its first key. That is "" unless the
// request is quick, and valid at any time, whatever the state of its object.
func (l *Ledger) LatestKey(f history.F) string {
	if f.Workload() != "" || f == history.Enqueue || f == history.Delete || f == history.WatchStream {
		return ""
	}
	for _, k := range l.kinds {
		if k.Key != "" {
			return k.Key
		}
	}
	return ""
}

// Serves reports whether a node has recently acknowledged a change, or else a read.
func (l *Ledger) Serves(node string, changes bool, at time.Duration) bool {
	last, served := l.serving[access{node, changes}]
	return served && at-last <= ServingTime
}

// Shared reports whether several nodes serve the changes, or else the reads, of each key. Otherwise a node may rightly
// refuse the keys of another.
func (l *Ledger) Shared(changes bool) bool { return l.sharing[changes].shared() }

func (l *Ledger) succeed(k Kind, op *history.Op) {
	if last := l.worked[k]; k.Key != "" && op.Outcome == history.OK && l.Serves(last.node, k.Changes, op.Invoke) {
		s := l.sharing[k.Changes]
		if s.successes++; last.node != op.Asked {
			s.turns++
		}
		l.sharing[k.Changes] = s
	}
	mismatch := op.F == history.CAS && op.Outcome != history.OK // it does not show that a swap works
	for _, k := range []Kind{k, k.at(op.Asked)} {
		l.worked[k] = success{op.Asked, op.Return}
		if s := l.open[k]; s != nil && !mismatch {
			s.End(op.Return)
			l.close(k)
		}
	}
}

func (l *Ledger) fail(k Kind, op *history.Op) {
	last, worked := l.worked[k]
	if worked && last.at > op.Invoke { // it lost to a concurrent request of its kind
		return
	}
	s := l.open[k]
	if s == nil {
		s = Open(k, op.Invoke)
		s.Request = narrowed(*op, k)
		s.Worked = worked
		l.open[k], l.streaks = s, append(l.streaks, s)
		if k.Value != 0 {
			l.values++
		}
	}
	s.Note(Try{At: op.Invoke, Node: op.Asked, Class: op.Class, Refused: true}, op.Error)
}

// followValue takes a request that writes a value. The load writes each value too rarely to show that it always fails,
// so only repetitions extend such a streak.
func (l *Ledger) followValue(k Kind, op *history.Op) {
	s, counts := l.open[k], op.Process >= FirstRepeatProcess
	if s == nil && l.MaxValues > 0 {
		counts = l.values < l.MaxValues
	}
	switch {
	case s != nil && op.Outcome == history.OK:
		s.End(op.Return)
		l.close(k)
	case counts && Refused(op) && l.Serves(op.Asked, true, op.Invoke) && !l.atFollower(op):
		l.fail(k, op)
	}
}

func (l *Ledger) close(k Kind) {
	if delete(l.open, k); k.Value != 0 {
		l.values--
	}
}

// followOpening takes the first write of an ephemeral key. Another session may repeat it, but only while it is certain
// that the key has no owner.
func (l *Ledger) followOpening(op *history.Op) {
	if k := (Kind{Operation: op.F, Changes: true, Key: op.Key}); op.Outcome != history.Fail {
		l.succeed(k, op)
	} else if l.Serves(op.Asked, true, op.Invoke) {
		l.fail(k, op)
	}
}

// Streaks returns the Narrow streaks that are open, or that ended after MinTries, oldest first. The slice is valid
// until the next call of a method.
func (l *Ledger) Streaks() []*Streak {
	l.streaks = slices.DeleteFunc(l.streaks, func(s *Streak) bool {
		premature := !s.Ended && s.Node != "" && l.servers[s.Operation].leaderOnly() // it began before that was known
		if premature {
			l.close(s.Kind)
		}
		return premature || s.Ended && len(s.Tries) < MinTries
	})
	return l.streaks
}

// Owed reports whether a streak still needs a success. That of one node does only while the node serves.
func (l *Ledger) Owed(s *Streak, now time.Duration) bool {
	return !s.Ended && (s.Node == "" || l.Serves(s.Node, s.Changes, now))
}

// Excuse withdraws the shares, and the streaks whose first request completed after a time. A run learns of a fault only
// once it has been injected.
func (l *Ledger) Excuse(since time.Duration) {
	clear(l.serving)
	l.Shares.Reset()
	l.streaks = slices.DeleteFunc(l.streaks, func(s *Streak) bool {
		withdrawn := !s.Ended && s.Request.Return >= since
		if withdrawn {
			l.close(s.Kind)
		}
		return withdrawn
	})
}
