package server

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"coup/raftnode/api"
	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
	"coup/raftnode/replica"
	"coup/raftnode/wire"
)

// errTransferFailed means that a leadership transfer was started and then aborted.
var errTransferFailed = errors.New("server: the leadership transfer was abandoned after an election timeout")

// maxChanges limits the membership changes in one request.
const maxChanges = 64

// lookEvery is the polling interval of a request that waits for an operation to finish.
const lookEvery = 10 * time.Millisecond

func (s *Server) changeMembers(w http.ResponseWriter, r *http.Request) (any, *api.Error) {
	var body api.ChangeRequest
	if refusal := s.decode(w, r, &body); refusal != nil {
		return nil, refusal
	}
	if err := s.checkChanges(body.Changes); err != nil {
		return nil, refused(api.BadRequest, "%v", err)
	}
	switch forced := r.URL.Query().Get("force"); forced {
	case "true":
	case "":
		if err := s.foresee(r.Context(), body.Changes); err != nil {
			return s.endOrder("change_members", err, nil)
		}
	default:
		return nil, refused(api.BadRequest, "force must be true or omitted")
	}
	ctx, cancel := context.WithTimeout(r.Context(), s.o.RequestTimeout)
	defer cancel()
	var after raft.Configuration
	q := &request{}
	q.order = func(r Replica, done func(replica.Result, error)) {
		q.proposed(r.Change(body.Changes, func(result replica.Result, err error) {
			if err == nil {
				after = r.Status().Configuration
			}
			done(result, err)
		}))
	}
	result, err := s.loop.do(ctx, q)
	return s.endOrder("change_members", err, api.ChangeAnswer{Configuration: after, Index: result.Index,
		Term: result.Term, Node: result.Node})
}

// checkChanges refuses changes that can never be valid. The leader checks the rest against its members.
func (s *Server) checkChanges(changes []confchange.Change) error {
	if len(changes) > maxChanges {
		return fmt.Errorf("%d changes exceed the limit of %d", len(changes), maxChanges)
	}
	for _, c := range changes {
		switch c.Op {
		case confchange.Add, confchange.AddLearner, confchange.AddReadOnly:
			if err := wire.CheckNodeID(string(c.Node)); err != nil {
				return err
			}
		default: // any member can be removed, whatever its name
			if len(c.Node) > wire.MaxNodeID {
				return fmt.Errorf("a node name must be at most %d bytes", wire.MaxNodeID)
			}
		}
		if c.Address == "" {
			continue
		}
		if err := s.o.CheckAddress(c.Address); err != nil {
			return fmt.Errorf("address of %s: %w", c.Node, err)
		}
	}
	return nil
}

func (s *Server) transfer(w http.ResponseWriter, r *http.Request) (any, *api.Error) {
	var body api.TransferRequest
	if refusal := s.decode(w, r, &body); refusal != nil {
		return nil, refusal
	}
	if body.To == "" {
		return nil, refused(api.BadRequest, "to is missing")
	}
	if err := s.foreseeTransfer(r.Context(), body.To); err != nil {
		return s.endOrder("transfer", err, nil)
	}
	return s.giveUp(r, "transfer", func(r Replica) error { return r.Transfer(body.To) })
}

func (s *Server) stepDown(_ http.ResponseWriter, r *http.Request) (any, *api.Error) {
	return s.giveUp(r, "step_down", Replica.StepDown)
}

// giveUp gives up leadership by calling begin, and responds once that is complete.
func (s *Server) giveUp(r *http.Request, op string, begin func(Replica) error) (any, *api.Error) {
	st, err := s.endLeadership(r.Context(), begin, op == "transfer")
	return s.endOrder(op, err, api.LeadershipAnswer{Leader: st.Leader, Term: st.Term, Node: st.ID})
}

// endLeadership calls begin, and waits until this node is no longer the leader. If successor is true, it waits until a
// new leader is known.
func (s *Server) endLeadership(ctx context.Context, begin func(Replica) error, successor bool) (replica.Status, error) {
	var term uint64
	return s.order(ctx, func(r Replica) error {
		term = r.Status().Term
		return begin(r)
	}, func(st replica.Status) (over bool, err error) {
		switch {
		case st.Term > term || st.Role != raft.Leader:
			// A successor announces itself immediately. Without one, there is nothing to wait for.
			return st.Leader != "" || !successor, nil
		case st.Transferee == "":
			return true, errTransferFailed
		}
		return false, nil
	})
}

// HandOver transfers leadership before a node stops, so that clients do not have to wait for an election. The node
// keeps responding to requests in the meantime. HandOver returns once another node is the leader, or immediately if
// this node is not the leader or has no possible successor. An error explains why this node is still the leader; it is
// safe to stop anyway.
func (s *Server) HandOver(ctx context.Context) error {
	_, err := s.endLeadership(ctx, func(r Replica) error {
		if err := r.HandOver(); !errors.Is(err, raft.ErrTransferring) {
			return err
		}
		return nil
	}, true)
	var nobody *raft.TransferRefusedError
	if _, ok := errors.AsType[*raft.NotLeaderError](err); ok || errors.As(err, &nobody) {
		return nil
	}
	return err
}

func (s *Server) snapshot(_ http.ResponseWriter, r *http.Request) (any, *api.Error) {
	var covers uint64
	st, err := s.order(r.Context(), func(r Replica) error {
		covers = r.Status().Applied
		return r.TakeSnapshot()
	}, func(st replica.Status) (bool, error) { return st.Snapshot >= covers, nil })
	return s.endOrder("snapshot", err, api.SnapshotAnswer{Index: st.Snapshot, First: st.First, Term: st.Term, Node: st.ID})
}

func (s *Server) truncate(_ http.ResponseWriter, r *http.Request) (any, *api.Error) {
	var to uint64
	st, err := s.order(r.Context(), func(r Replica) error {
		to = r.Status().Snapshot
		return r.Truncate()
	}, func(st replica.Status) (bool, error) { return st.First > to, nil })
	answer := api.SnapshotAnswer{First: st.First, Term: st.Term, Node: st.ID}
	if err == nil {
		answer.Index = to // a newer snapshot may have followed the truncation
	}
	return s.endOrder("truncate", err, answer)
}

// order calls begin on the loop's goroutine, and then polls the replica's status until over reports that the operation
// is finished.
func (s *Server) order(ctx context.Context, begin func(Replica) error, over func(replica.Status) (bool, error)) (
	replica.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, s.o.RequestTimeout)
	defer cancel()
	if err := s.onLoop(ctx, begin); err != nil {
		return replica.Status{}, err
	}
	ticker, trail := time.NewTicker(lookEvery), trailOf(ctx)
	defer ticker.Stop()
	for {
		st, err := s.loop.Status(ctx)
		switch {
		case errors.Is(err, errQueueFull):
		case err != nil:
			return replica.Status{}, begunOnly(err)
		default:
			trail.recordLeader(st)
			if done, err := over(st); done {
				return st, err
			}
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return replica.Status{}, &unansweredError{}
		}
	}
}

// begunOnly makes an unansweredError indefinite, because the operation had already started.
func begunOnly(err error) error {
	if unanswered, ok := errors.AsType[*unansweredError](err); ok {
		return &unansweredError{stopping: unanswered.stopping}
	}
	return err
}

// endOrder records the outcome of an admin command, and returns answer or the API error for err.
func (s *Server) endOrder(op string, err error, answer any) (any, *api.Error) {
	if err == nil {
		s.o.Metrics.requests.WithLabelValues(op, "ok").Inc()
		return answer, nil
	}
	e := refusedOrder(err)
	if e == nil {
		e = failed(err, false)
	}
	s.o.Metrics.requests.WithLabelValues(op, string(e.Type)).Inc()
	return nil, e
}
