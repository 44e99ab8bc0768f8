package server

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"

	"coup/raftnode/access"
	"coup/raftnode/api"
	"coup/raftnode/fsm"
	"coup/raftnode/replica"
)

const (
	// maxTTL is the maximum session TTL, in milliseconds. It limits how long a forgotten session can linger.
	maxTTL = 24 * 60 * 60 * 1000
	// maxHolders is the maximum number of sessions in one response.
	maxHolders = 1000
	// sessionShare keeps one client from taking all sessions. A client may have at most this many sessions for each one
	// that is still available.
	sessionShare = 9
)

// clients records which client last used each session on this node. Only the leader sees all session requests, and a
// new leader fills in the map as the sessions are used.
type clients struct {
	mu    sync.Mutex
	of    map[uint64]string // by session
	count map[string]int    // number of sessions per client
	sweep int               // size of the map at which ended sessions are swept
	looks bool              // a sweep is in progress
}

// leastSweep is the minimum number of recorded sessions that triggers a sweep.
const leastSweep = 1024

func (c *clients) note(session uint64, client string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if before := c.of[session]; before != client {
		c.drop(session)
		if c.of == nil {
			c.of, c.count = make(map[uint64]string), make(map[string]int)
		}
		c.of[session] = client
		c.count[client]++
	}
}

// drop forgets a session. c.mu must be held.
func (c *clients) drop(session uint64) {
	client, known := c.of[session]
	if !known {
		return
	}
	delete(c.of, session)
	if c.count[client]--; c.count[client] == 0 {
		delete(c.count, client)
	}
}

func (c *clients) forget(session uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.drop(session)
}

func (c *clients) name(session uint64) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.of[session]
}

// crowds reports whether a client has so many of the most allowed sessions that too few are left for others.
func (c *clients) crowds(client string, most uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	left := max(0, int64(most)-int64(len(c.of)))
	return int64(c.count[client]) >= sessionShare*left
}

// clientOf identifies a client by its certificate's common name, or else by its host address.
func clientOf(who shown, from string) string {
	if who.certificate != nil && who.certificate.Subject.CommonName != "" {
		return who.certificate.Subject.CommonName
	}
	if host, _, err := net.SplitHostPort(from); err == nil {
		return host
	}
	return from
}

// admitSession rejects a new session for a client that has nearly all of them. It also starts a sweep, so that ended
// sessions do not count against the client's next attempt.
func (s *Server) admitSession(client string) *api.Error {
	most := s.o.MaxSessions
	if most == 0 || !s.clients.crowds(client, most) {
		return nil
	}
	s.dropSoon()
	s.clients.mu.Lock()
	defer s.clients.mu.Unlock()
	return refused(api.Overloaded, "%d of at most %d sessions are open, %d of them held by %s: see raftnode sessions",
		len(s.clients.of), most, s.clients.count[client], client)
}

// dropEnded forgets the clients of sessions that have ended.
func (s *Server) dropEnded(ctx context.Context) {
	open := make(map[uint64]bool)
	for after, more := uint64(0), true; more; {
		var page []fsm.Holder
		if s.onLoop(ctx, func(r Replica) error {
			page, more = r.Sessions(after, maxHolders)
			return nil
		}) != nil {
			return
		}
		for _, h := range page {
			open[h.ID], after = true, h.ID
		}
	}
	s.clients.mu.Lock()
	defer s.clients.mu.Unlock()
	for session := range s.clients.of {
		if !open[session] {
			s.clients.drop(session)
		}
	}
	s.clients.sweep = max(leastSweep, 2*len(s.clients.of))
}

// dropSoon runs dropEnded in the background, unless it is already running. A rejected client may retry rapidly.
func (s *Server) dropSoon() {
	s.clients.mu.Lock()
	defer s.clients.mu.Unlock()
	if s.clients.looks {
		return
	}
	s.clients.looks = true
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), s.o.RequestTimeout)
		defer cancel()
		s.dropEnded(ctx)
		s.clients.mu.Lock()
		defer s.clients.mu.Unlock()
		s.clients.looks = false
	}()
}

// ofSession reports whether a command opens, uses or closes a session.
func ofSession(c *fsm.Command) bool {
	return c.Op == fsm.OpenSession || c.Op == fsm.TouchAll || c.Session != 0
}

// used records which client opened, used or closed a session.
func (s *Server) used(c fsm.Command, result replica.Result, client string) {
	switch {
	case c.Op == fsm.OpenSession:
		s.clients.note(result.Session, client)
	case c.Op == fsm.CloseSession:
		s.clients.forget(c.Session)
	case c.Op == fsm.TouchAll:
		touched, _ := fsm.DecodeSessions(c.Value)
		ended, _ := fsm.DecodeSessions(result.Value)
		for _, id := range without(touched, ended) {
			s.clients.note(id, client)
		}
	default:
		s.clients.note(c.Session, client)
	}
	s.clients.mu.Lock()
	full := len(s.clients.of) >= max(leastSweep, s.clients.sweep)
	if full {
		s.clients.sweep = 2 * len(s.clients.of) // provisional, until the sweep has finished
	}
	s.clients.mu.Unlock()
	if full {
		s.dropSoon()
	}
}

// without returns the sessions that are not in others, which must be sorted.
func without(sessions, others []uint64) []uint64 {
	return slices.DeleteFunc(slices.Clone(sessions), func(id uint64) bool {
		_, among := slices.BinarySearch(others, id)
		return among
	})
}

// sessions lists the open sessions with their keys and list items, using a linearizable read on the leader.
func (s *Server) sessions(_ http.ResponseWriter, r *http.Request) (any, *api.Error) {
	query, err := parameters(r, "after")
	after := uint64(0)
	if err == nil {
		after, err = number(query, "after", 0)
	}
	if err != nil {
		return nil, unfit(err)
	}
	ctx, cancel := context.WithTimeout(r.Context(), s.o.RequestTimeout)
	defer cancel()
	who, answer := s.rights(credentialsOf(r)), api.Sessions{Sessions: []api.OpenSession{}}
	for answer.More = true; answer.More && len(answer.Sessions) == 0; {
		var page []fsm.Holder
		result, refusal := s.confirmed(ctx, func(r Replica) { page, answer.More = r.Sessions(after, maxHolders) })
		if refusal != nil {
			return nil, refusal
		}
		for _, h := range page {
			after = h.ID
			if one, shown := s.holder(h, who); shown {
				answer.Sessions = append(answer.Sessions, one)
			}
		}
		answer.Index, answer.Term, answer.Node = result.Index, result.Term, result.Node
	}
	return answer, nil
}

// holder describes a session, including only the keys and items that the client may read. shown is false if the client
// may neither use the session nor read any part of it.
func (s *Server) holder(h fsm.Holder, who access.Rights) (one api.OpenSession, shown bool) {
	owner, err := access.ParseRights(h.Owner)
	shown = who.Role >= access.Read || err == nil && who.Covers(owner)
	one = api.OpenSession{Session: h.ID, Client: s.clients.name(h.ID), TTL: h.TTL, Left: h.Left}
	for _, c := range h.Keys {
		if who.May(access.Read, c.Key) {
			one.Keys = append(one.Keys, api.KeyValue{Key: c.Key, Value: c.Value, Revision: c.Revision})
		}
	}
	for _, i := range h.Items {
		if who.May(access.Read, i.List) {
			one.Items = append(one.Items, api.HeldItem{List: i.List, Value: i.Value, Index: i.Index})
		}
	}
	return one, shown || len(one.Keys)+len(one.Items) > 0
}

func longTTL(ttl uint64) string {
	if ttl <= maxTTL {
		return ""
	}
	return fmt.Sprintf("ttl_ms must be at most %d (one day): renew the session to keep it open longer", maxTTL)
}
