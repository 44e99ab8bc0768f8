package server

import (
	"net/http"
	"slices"
	"strconv"

	"coup/raftnode/api"
	"coup/raftnode/fsm"
)

func (s *Server) openSession(w http.ResponseWriter, r *http.Request) (any, *api.Error) {
	var body api.SessionRequest
	if refusal := s.decode(w, r, &body); refusal != nil {
		return nil, refusal
	}
	if body.TTL == nil || *body.TTL == 0 {
		return nil, refused(api.BadRequest, "ttl_ms is missing or 0")
	}
	if why := longTTL(*body.TTL); why != "" {
		return nil, refused(api.BadRequest, "%s", why)
	}
	if refusal := s.admitSession(clientOf(credentialsOf(r), r.RemoteAddr)); refusal != nil {
		return nil, refusal
	}
	return s.aboutSession(r, "open_session", fsm.Command{Op: fsm.OpenSession, TTL: *body.TTL})
}

func (s *Server) touchSession(_ http.ResponseWriter, r *http.Request) (any, *api.Error) {
	return s.aboutSessionInPath(r, "touch_session", fsm.Touch)
}

// touchSessions keeps many sessions alive with one log entry. Until all members support such entries, it responds with
// no_route, as if it lacked the route, and the client falls back to one request per session.
func (s *Server) touchSessions(w http.ResponseWriter, r *http.Request) (any, *api.Error) {
	var body api.TouchRequest
	if refusal := s.decode(w, r, &body); refusal != nil {
		return nil, refusal
	}
	if n := len(body.Sessions); n == 0 || n > api.MostTouched || slices.Contains(body.Sessions, 0) {
		return nil, refused(api.BadRequest, "sessions must be a list of 1 to %d positive numbers", api.MostTouched)
	}
	switch st, refusal := s.queryStatus(r); {
	case refusal != nil:
		return nil, refusal
	case st.Level < fsm.ManyTouched:
		return nil, noRoute(r)
	}
	q := &request{command: fsm.Command{Op: fsm.TouchAll, Value: fsm.EncodeSessions(body.Sessions)}}
	return executeMultiKey(s, r, "touch_sessions", q, func(value string, by *api.Answer) (api.TouchAnswer, error) {
		ended, err := fsm.DecodeSessions(value)
		return api.TouchAnswer{Ended: append([]uint64{}, ended...), Index: by.Index, Term: by.Term, Node: by.Node}, err
	})
}

func (s *Server) closeSession(_ http.ResponseWriter, r *http.Request) (any, *api.Error) {
	return s.aboutSessionInPath(r, "close_session", fsm.CloseSession)
}

func (s *Server) aboutSessionInPath(r *http.Request, name string, op fsm.Op) (any, *api.Error) {
	id, err := strconv.ParseUint(r.PathValue("id"), 10, 64)
	if err != nil || id == 0 {
		return nil, refused(api.BadRequest, "a session ID must be a positive number")
	}
	return s.aboutSession(r, name, fsm.Command{Op: op, Session: id})
}

func (s *Server) aboutSession(r *http.Request, name string, c fsm.Command) (any, *api.Error) {
	q := &request{command: c}
	answer, refusal := s.ended(r, name, q)
	if refusal != nil {
		return nil, refusal
	}
	return api.SessionAnswer{Session: q.command.Session, Index: answer.Index, Term: answer.Term, Node: answer.Node}, nil
}
