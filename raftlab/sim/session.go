package sim

import (
	"slices"
	"time"

	"coup/raftnode/fsm"
	"coup/raftnode/replica"
)

// session is a client that modifies its own keys and lists within a session. It retries each command, possibly on
// another node, until it gets a response, and occasionally sends it once more. Late duplicates of earlier commands also
// arrive. Sometimes the client sleeps until its session expires, and commands of expired sessions arrive too. The
// checks cover both how the nodes execute the commands and the responses that the client gets.
type session struct {
	dice     dice
	every    time.Duration // interval between requests; 0 disables the client
	id       uint64        // 0 while no session is open
	sequence uint64        // sequence number of the latest command
	answered bool          // that command has been answered
	command  fsm.Command   // the command to send
	begun    bool
	used     time.Duration // ledTime when a node last received a command that it then answered
	sleeps   int           // the client sleeps after one request in this many
	term     uint64        // term of the latest response
	terms    int           // number of terms with a response since the session was opened

	changes dice // chooses the commands
	// acknowledges is the minimum number of commands between the client's acknowledgments of responses.
	acknowledges uint64
	has          sessionState
	pair         pair
	earlier      []fsm.Command // recent answered commands of this session
	ended        []fsm.Command // recent commands of expired sessions, answered or not
}

// keptCommands is the number of earlier commands kept for late duplicates.
const keptCommands = 8

// seldom is the value of session.sleeps for a client whose session should outlive several leaders.
const seldom = 1000

// sessionTTL is the session's time to live, in milliseconds of log time.
const sessionTTL = 300

// leastTTL is the minimum lifetime of a session, measured in ledTime. It allows for a leader with a fast clock.
const leastTTL = sessionTTL * 9 / 10 * time.Millisecond

// led accumulates the time during which some node was leader. Sessions age only during that time.
type led struct {
	before time.Duration // total up to since
	leads  bool          // there is currently a leader
	since  time.Duration
}

// noteLed records whether there is currently a leader.
func (w *World) noteLed(leads bool) {
	if leads != w.led.leads {
		w.led = led{before: w.ledTime(), leads: leads, since: w.now}
	}
}

func (w *World) ledTime() time.Duration {
	if w.led.leads {
		return w.led.before + w.now - w.led.since
	}
	return w.led.before
}

func newSession(o Options) session {
	s := session{dice: newDice(o.Seed, "session"), changes: newDice(o.Seed, "changes of a session")}
	every := time.Millisecond * pick[time.Duration](&s.dice, 0, 20, 20, 50, 50, 100)
	if slices.Contains(o.Trouble, "operator") {
		s.every = every
	}
	s.acknowledges = pick[uint64](&s.changes, 1, 1, 40)
	lasting := newDice(o.Seed, "lasting sessions")
	s.sleeps = pick(&lasting, 50, 50, seldom)
	return s
}

// runSession sends the client's next request and schedules the one after it.
func (w *World) runSession() {
	s := &w.session
	if s.every == 0 {
		return
	}
	if w.eclipses.quietUntil > w.now {
		w.after(w.eclipses.quietUntil-w.now, w.runSession)
		return
	}
	next := s.dice.between(s.every/2, 2*s.every)
	switch {
	case s.id == 0:
		s.command = fsm.Command{Op: fsm.OpenSession, TTL: sessionTTL}
	case s.answered && s.dice.below(8) > 0:
		s.sequence++
		s.answered = false
		s.command = s.has.next(&s.changes, s.id, s.sequence)
		if s.dice.below(2) == 0 && s.sequence%s.acknowledges == 0 {
			s.command.Acked = s.sequence - 1
		}
	default:
		w.reached.Retried++
	}
	// Keys that were unbound from the session must outlive it, so let it expire more often in that case.
	tookOver := s.command.Op == fsm.Transact && s.pair.lives && livesWith(s.id, s.sequence) == 0
	if s.dice.below(s.sleeps) == 0 || tookOver && s.sleeps < seldom && s.dice.below(2) == 0 {
		next += 6 * sessionTTL * time.Millisecond
	}
	w.after(next, w.runSession)
	at := s.dice.below(len(w.nodes))
	for _, n := range w.nodes {
		if n.alive() && n.replica.Core().Leads() && s.dice.below(8) > 0 {
			at = n.index
		}
	}
	n := w.nodes[at]
	w.runInTurn(n, func() { w.serveSession(n) })
	if len(s.earlier) > 0 && s.changes.below(8) == 0 {
		which := s.changes.below(len(s.earlier))
		w.runInTurn(n, func() { w.serveLate(n, which) })
	}
	if len(s.ended) > 0 && s.changes.below(8) == 0 {
		late := pick(&s.changes, s.ended...)
		w.runInTurn(n, func() { w.serveTooLate(n, late) })
	}
}

// logTime tracks the time recorded in the log: its latest value, the term of that entry, and its latest value in
// earlier terms.
type logTime struct {
	latest, before time.Duration
	term           uint64
}

// judgeLogTime checks a clock entry that a node applies. A leader must not advance log time by more than the time for
// which it has been leader.
func (w *World) judgeLogTime(n *node, term uint64, now time.Duration) {
	t := &w.logTime
	if term > t.term {
		t.term, t.before = term, t.latest
	}
	t.latest = max(t.latest, now)
	if term != t.term || term != n.leads {
		return
	}
	if led := time.Duration(n.replica.Core().Ticks()-n.leadsSince) * w.options.Tick; now-t.before > led {
		w.fail("I15", "%s advanced the session clock by %v in term %d, which it has led for only %v", n.id, now-t.before, term, led)
	}
}

// touch sends a keep-alive for the session, either alone or in a batch that includes a nonexistent session.
func (w *World) touch(n *node) {
	s, at := &w.session, w.ledTime()
	id := s.id
	w.options.Script.touches(n)
	c, kept := fsm.Command{Op: fsm.Touch, Session: id}, ""
	if s.sequence/8%2 == 0 {
		kept = fsm.EncodeSessions([]uint64{1}) // never a session ID: the first log entry is not a command
		c = fsm.Command{Op: fsm.TouchAll, Value: fsm.EncodeSessions([]uint64{1, id})}
	}
	n.replica.Propose(c, func(r replica.Result, err error) {
		if err != nil || r.Code != fsm.OK || r.Value != kept {
			return
		}
		if open, _ := n.replica.Sessions(id-1, 1); len(open) == 0 || open[0].ID != id || open[0].Left < open[0].TTL {
			w.fail("I15", "%s reports that it renewed session %d, but did not reset its timeout", n.id, id)
		}
		n.tells(func() {
			if s.id == id {
				s.used = max(s.used, at)
			}
		})
	})
}

// serveLate sends a node a duplicate of a command that was answered long ago. The duplicate must have no effect, which
// I15 checks.
func (w *World) serveLate(n *node, which int) {
	if s := &w.session; which < len(s.earlier) {
		w.reached.LateCopies++
		w.options.Script.repeats(n, &s.earlier[which])
		n.replica.Propose(s.earlier[which], func(replica.Result, error) {})
	}
}

// serveTooLate sends a node a command of an expired session. The node must reject it (thesis, 6.3).
func (w *World) serveTooLate(n *node, c fsm.Command) {
	w.reached.TooLate++
	if c.Op == fsm.Touch {
		w.options.Script.touches(n)
	} else {
		w.options.Script.repeats(n, &c)
	}
	n.replica.Propose(c, func(r replica.Result, err error) {
		if err == nil && r.Code != fsm.SessionExpired {
			w.fail("I15", "command %d of session %d returned code %d, value %q, although the session had already ended",
				c.Sequence, c.Session, r.Code, r.Value)
		}
	})
}

// ends records that the session has ended.
func (s *session) ends() {
	late := []fsm.Command{{Op: fsm.Touch, Session: s.id}}
	if s.command.Session == s.id { // it may never have been executed
		late = append(late, s.command)
	}
	s.ended = append(s.ended[max(0, len(s.ended)+len(late)-keptCommands):], late...)
	s.id = 0
}

// serveSession passes the client's command to a node. The client simulates a lost response by ignoring it.
func (w *World) serveSession(n *node) {
	s := &w.session
	sent := s.command
	if sent.Op == 0 {
		return
	}
	if s.id != 0 && s.changes.below(4) == 0 {
		w.touch(n)
		return
	}
	script := w.options.Script
	script.sends(n, &sent)
	client, at := script.sender(), w.ledTime()
	n.replica.Propose(sent, n.answers(func(r replica.Result) {
		if s.dice.below(10) == 0 || r.Code == fsm.Overloaded {
			return // treat the response as lost
		}
		switch {
		case sent.Op == fsm.OpenSession:
			if s.id == 0 {
				w.reached.Sessions++
				s.id, s.sequence, s.answered, s.used = r.Session, 0, true, at
				s.has, s.earlier = newSessionState(s.id, w.operators.memory.Items), nil
				s.pair.most = w.operators.memory.Keys
				s.term, s.terms = r.Term, 1
				script.opens(client, s.id)
			}
		case sent.Session != s.id:
		case r.Code == fsm.SessionExpired:
			if idle := at - s.used; idle < leastTTL {
				w.fail("I15", "session %d has expired, although the cluster has had a leader for only %v since its last use", s.id, idle)
			}
			w.reached.Expired++
			if s.pair.expire(!s.answered && s.command.Op == fsm.Transact) {
				w.reached.LivesEnded++
			}
			s.ends()
		case sent.Sequence == s.sequence:
			s.used = max(s.used, at)
			if r.Term > s.term {
				if s.term, s.terms = r.Term, s.terms+1; s.terms == 3 {
					w.reached.Outlived++
				}
			}
			if !s.answered {
				apply := s.has.applyResponse
				switch {
				case r.Code == fsm.Full:
					w.reached.Refused++
				case sent.Op == fsm.Transact:
					w.reached.Transactions++
					w.reached.KeysRemoved += s.pair.size()
				}
				if sent.Op == fsm.Transact {
					apply = s.pair.applyResponse
				}
				if instead := apply(&sent, &r); instead != "" {
					w.fail("I15",
						"command %d of session %d returned code %d, value %q from entry %d, but the session's earlier commands require %s",
						sent.Sequence, sent.Session, r.Code, r.Value, r.Revision, instead)
				}
				s.earlier = append(s.earlier[max(0, len(s.earlier)-keptCommands+1):], sent)
			}
			s.answered = true
			if r.Repeated {
				w.reached.Repeated++
			}
		}
	}))
}
