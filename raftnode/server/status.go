package server

import (
	"context"
	"net/http"
	"time"

	"coup/raftnode/api"
	"coup/raftnode/fsm"
	"coup/raftnode/raft"
	"coup/raftnode/replica"
)

func (s *Server) status(_ http.ResponseWriter, r *http.Request) (any, *api.Error) {
	st, refusal := s.queryStatus(r)
	if refusal != nil {
		return nil, refusal
	}
	answer := api.Status{
		ID: st.ID, Role: st.Role.String(), Term: st.Term, Vote: st.Vote, Leader: st.Leader,
		Commit: st.Commit, Applied: st.Applied,
		LastIndex: st.LastIndex, LastTerm: st.LastTerm, LastChecksum: st.LastChecksum,
		Configuration: st.Configuration, ConfigurationIndex: st.ConfigurationIndex,
		Snapshot: st.Snapshot, First: st.First, Upstream: st.Upstream, StateHash: st.StateHash,
		StateHashHex: fsm.HashText(st.StateHash),
		Sessions:     st.Sessions, Level: st.Level, LatestLevel: fsm.LatestLevel,
		Progress: st.Progress, Reigns: make([]api.Leadership, len(st.Leaderships)),
		UptimeNS: time.Since(s.begun).Nanoseconds(), PID: s.o.PID, Version: s.o.Version,
	}
	answer.Disk = s.disk()
	if st.Role == raft.Leader {
		answer.Survives = new(max(0, st.Configuration.Quorum().Spare(answering(st, 0))))
	}
	answer.Standing, _ = s.o.Standing(st)
	if st.Leader != "" {
		answer.LeaderURL = s.o.ClientURL(st.Leader)
	}
	for i, led := range st.Leaderships {
		answer.Reigns[i] = api.Leadership(led)
	}
	return answer, nil
}

// unbegun returns the status of a node that has no replica yet.
func (s *Server) unbegun(standing api.Standing) api.Status {
	return api.Status{
		ID: s.o.ID, Role: raft.Follower.String(), Standing: standing, Reigns: []api.Leadership{},
		LatestLevel: fsm.LatestLevel, Disk: s.disk(),
		UptimeNS: time.Since(s.begun).Nanoseconds(), PID: s.o.PID, Version: s.o.Version,
	}
}

func (s *Server) disk() *api.Disk {
	if s.o.Disk == nil {
		return nil
	}
	u := s.o.Disk()
	return &api.Disk{Free: u.Free, Reserve: u.Reserve, Low: u.Low()}
}

func (s *Server) configuration(_ http.ResponseWriter, r *http.Request) (any, *api.Error) {
	var st replica.Status
	var refusal *api.Error
	switch consistency := r.URL.Query().Get("consistency"); consistency {
	case "":
		st, refusal = s.queryStatus(r)
	case "linearizable":
		_, refusal = s.confirmed(r.Context(), func(r Replica) { st = r.Status() })
	default:
		refusal = refused(api.BadRequest, "consistency must be linearizable or omitted")
	}
	if refusal != nil {
		return nil, refusal
	}
	answer := api.Configuration{
		Configuration: st.Configuration, Index: st.ConfigurationIndex, Committed: st.ConfigurationIndex <= st.Commit,
		Commit: st.Commit,
		Term:   st.Term, Leader: st.Leader, Node: st.ID,
	}
	if st.Leader != "" {
		answer.LeaderURL = s.o.ClientURL(st.Leader)
	}
	for _, id := range st.Configuration.Members() {
		if at := s.o.ClientURL(id); at != "" {
			if answer.ClientURLs == nil {
				answer.ClientURLs = make(map[raft.NodeID]string)
			}
			answer.ClientURLs[id] = at
		}
	}
	return answer, nil
}

func (s *Server) health(_ http.ResponseWriter, r *http.Request) (any, *api.Error) {
	st, refusal := s.queryStatus(r)
	return api.Health{ID: st.ID, LeaderKnown: st.Leader != "", Leader: st.Leader, Term: st.Term}, refusal
}

// ready reports whether the node can serve clients: it is running, and knows a leader or an upstream.
func (s *Server) ready(_ http.ResponseWriter, r *http.Request) (any, *api.Error) {
	select {
	case <-s.draining:
		return nil, refused(api.Unavailable, "the node is stopping")
	default:
	}
	st, refusal := s.queryStatus(r)
	if refusal == nil && st.Leader == "" && st.Upstream == "" {
		refusal = &api.Error{Type: api.NotReady, Message: "the node knows no leader", Definite: true, Term: st.Term}
	}
	return api.Health{ID: st.ID, LeaderKnown: st.Leader != "", Leader: st.Leader, Term: st.Term}, refusal
}

// queryStatus returns the replica's status, or an error if the loop does not respond.
func (s *Server) queryStatus(r *http.Request) (replica.Status, *api.Error) {
	ctx, cancel := context.WithTimeout(r.Context(), statusTimeout)
	defer cancel()
	st, err := s.loop.Status(ctx)
	if err != nil {
		return replica.Status{}, failed(err, true)
	}
	return st, nil
}

// confirmed calls inspect on the loop's goroutine after a quorum has confirmed that this node is the leader.
func (s *Server) confirmed(ctx context.Context, inspect func(Replica)) (result replica.Result, refusal *api.Error) {
	ctx, cancel := context.WithTimeout(ctx, s.o.RequestTimeout)
	defer cancel()
	result, err := s.loop.do(ctx, &request{order: func(r Replica, done func(replica.Result, error)) {
		r.Read("", replica.Linearizable, func(result replica.Result, err error) {
			if err == nil {
				inspect(r)
			}
			done(result, err)
		})
	}})
	if err != nil {
		return result, failed(err, true)
	}
	return result, nil
}

func noRoute(r *http.Request) *api.Error {
	return refused(api.NoRoute, "there is no endpoint %s %s", r.Method, r.URL.Path)
}
