package server

import (
	"fmt"
	"slices"

	"coup/raftnode/access"
	"coup/raftnode/api"
	"coup/raftnode/fsm"
	"coup/raftnode/replica"
)

// rights returns a client's permissions. Without an access file, every client is an admin.
func (s *Server) rights(c shown) access.Rights {
	if s.o.Access == nil {
		return access.Rights{Role: access.Admin}
	}
	return s.o.Access.Rights(c.token, c.certificate)
}

// confine enforces prefix-based permissions. It rejects a request for a key or list that the client may not access, and
// makes the loop check the ownership of any sessions that the request names. A request whose keys it cannot determine
// is rejected. Every key, list and session request passes through here, over both HTTP and gRPC.
func (s *Server) confine(who access.Rights, q *request) *api.Error {
	needs := access.Write
	if q.read {
		needs = access.Read
	}
	if who.Role >= needs {
		return nil
	}
	lacks := func(what string) *api.Error {
		return refused(api.Forbidden, "the client has no permission to %s", what)
	}
	may := func(needs access.Role, name string) *api.Error {
		if name != "" && who.May(needs, name) {
			return nil
		}
		return lacks(fmt.Sprintf("%s %.100q", needs, name))
	}
	switch {
	case q.over != nil:
		if !who.MayAll(needs, *q.over) {
			return lacks("all of these keys: its permissions are limited to prefixes")
		}
		return nil
	case q.order != nil && q.command.Key == "":
		q.order = onlyOwnKeys(who, q.order)
		return nil
	case q.read:
		return may(access.Read, q.command.Key)
	}
	sessions := []uint64{q.command.Session}
	switch c := q.command; c.Op {
	case fsm.OpenSession:
		q.order = s.openFor(who, q)
		return nil
	case fsm.Touch, fsm.CloseSession:
	case fsm.TouchAll:
		var err error
		if sessions, err = fsm.DecodeSessions(c.Value); err != nil {
			return refused(api.BadRequest, "%v", err)
		}
	case fsm.Transact:
		t, err := fsm.DecodeTransaction(c.Value)
		if err != nil {
			return refused(api.BadRequest, "%v", err)
		}
		for _, is := range t.If {
			if refusal := may(access.Read, is.Key); refusal != nil {
				return refusal
			}
		}
		for _, a := range slices.Concat(t.Then, t.Else) {
			needs := access.Write
			switch a.Do {
			case fsm.RemoveSpan:
				if !who.MayAll(needs, a.Span) {
					return lacks(fmt.Sprintf("delete all keys that begin with %.100q", a.Span.From))
				}
				continue
			case fsm.Get:
				needs = access.Read
			}
			if refusal := may(needs, a.Key); refusal != nil {
				return refusal
			}
			sessions = append(sessions, a.Session)
		}
	default:
		if refusal := may(access.Write, c.Key); refusal != nil {
			return refusal
		}
	}
	slices.Sort(sessions)
	if sessions = slices.Compact(sessions); sessions[0] == 0 {
		sessions = sessions[1:]
	}
	if len(sessions) > 0 {
		q.order = s.inOwnSessions(who, q, sessions)
	}
	return nil
}

// onlyOwnKeys prevents a client from reading another client's listing. If a page has a key that the client may not
// read, the response is the same as for an unknown listing.
func onlyOwnKeys(who access.Rights, look order) order {
	return func(r Replica, done func(replica.Result, error)) {
		look(r, func(result replica.Result, err error) {
			page, damage := fsm.DecodePage(result.Value)
			if damage != nil || slices.ContainsFunc(page.Cells, func(c fsm.Cell) bool { return !who.May(access.Read, c.Key) }) {
				result.Result = fsm.Result{Code: fsm.Forgotten}
			}
			done(result, err)
		})
	}
}

// openFor opens a session for a client with prefix-based permissions. It records those permissions in the state as the
// session's owner; other clients need them to use the session.
func (s *Server) openFor(who access.Rights, q *request) order {
	return func(r Replica, done func(replica.Result, error)) {
		q.proposed(r.Propose(q.command, func(opened replica.Result, err error) {
			if err != nil || opened.Code != fsm.OK {
				done(opened, err)
				return
			}
			s.loop.next(&request{command: fsm.Own(opened.Session, who.String())}, func(owned replica.Result, err error) {
				if err == nil && owned.Code == fsm.OK {
					done(opened, nil)
					return
				}
				if err == nil { // the state has no room for the owner
					s.loop.next(&request{command: fsm.Command{Op: fsm.CloseSession, Session: opened.Session}},
						func(replica.Result, error) {})
				} else {
					err = fmt.Errorf("a session was opened, but its owner could not be recorded, so it will expire: %w",
						&unansweredError{})
				}
				done(owned, err)
			})
		}))
	}
}

// inOwnSessions executes a command only if the client's permissions cover the permissions of the owners of the given
// sessions. Other sessions are reported as not open. A session's owner never changes, so the check cannot race with the
// command.
func (s *Server) inOwnSessions(who access.Rights, q *request, sessions []uint64) order {
	sure := false // set once a linearizable read has brought the local state up to date
	return func(r Replica, done func(replica.Result, error)) {
		others := slices.DeleteFunc(slices.Clone(sessions), func(id uint64) bool {
			owner, open := r.Owner(id)
			by, err := access.ParseRights(owner)
			return open && err == nil && who.Covers(by)
		})
		switch {
		case len(others) == 0:
			q.proposed(r.Propose(q.command, done))
		case !sure: // a stale state may lack the session or its owner
			r.Read("", replica.Linearizable, func(result replica.Result, err error) {
				if err != nil {
					done(result, err)
					return
				}
				sure = true
				s.loop.next(q, done)
			})
		case q.command.Op == fsm.TouchAll:
			own := fsm.Command{Op: fsm.TouchAll, Value: fsm.EncodeSessions(without(sessions, others))}
			q.proposed(r.Propose(own, func(result replica.Result, err error) {
				ended, _ := fsm.DecodeSessions(result.Value)
				result.Value = fsm.EncodeSessions(append(ended, others...))
				done(result, err)
			}))
		default:
			result, err := r.Stale("")
			if result.Result = (fsm.Result{Code: fsm.NoSession}); others[0] == q.command.Session {
				result.Code = fsm.SessionExpired
			}
			done(result, err)
		}
	}
}

// next submits a request for the loop's next turn. Call it from callbacks on the loop's goroutine, which must not
// propose directly.
func (l *Loop) next(q *request, done func(replica.Result, error)) {
	again := &request{order: q.order, command: q.command, asker: follower(done)}
	if _, err := l.submit(again); err != nil {
		done(replica.Result{}, err)
	}
}

// follower is an asker that passes the outcome to a callback, on the loop's goroutine. It is unrelated to the Raft
// role.
type follower func(replica.Result, error)

func (f follower) answered(o outcome) flusher {
	f(o.result, o.err)
	return nil
}
