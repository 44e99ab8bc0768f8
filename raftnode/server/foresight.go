package server

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
	"coup/raftnode/raft/quorum"
	"coup/raftnode/replica"
)

// A silentError rejects a membership change after which the responsive voters would not be a majority, leaving the
// cluster unavailable.
type silentError struct{ silent []raft.NodeID }

func (e *silentError) Error() string {
	names := make([]string, len(e.silent))
	for i, id := range e.silent {
		names[i] = string(id)
	}
	return fmt.Sprintf(
		"after this change the reachable voters would not form a majority, so reads and writes would stop: %s did not respond. "+
			"Start or remove the unreachable nodes first, or force the change", strings.Join(names, ", "))
}

// answering reports, for each of a leader's peers, whether it has responded after tick since. The leader itself always
// counts. If since is 0, any recent response counts.
func answering(st replica.Status, since uint64) map[raft.NodeID]bool {
	answer := map[raft.NodeID]bool{st.ID: true}
	for id, p := range st.Progress {
		answer[id] = p.RecentActive && (since == 0 || st.Ticks-p.SilentTicks > since)
	}
	return answer
}

// foresee rejects a membership change if the responsive voters would not be a majority in every resulting
// configuration. It requires responses that arrive after the request, because a node that has just failed still appears
// recently active.
func (s *Server) foresee(ctx context.Context, changes []confchange.Change) error {
	return s.hear(ctx, func(st replica.Status) (quorum.Joint, bool) {
		next, err := confchange.Enter(st.Configuration, changes)
		return next.Quorum(), err == nil // for an invalid change, the replica reports the error
	})
}

// foreseeTransfer rejects a leadership transfer to a voter that has just stopped responding. The cluster would accept
// no writes until the transfer timed out.
func (s *Server) foreseeTransfer(ctx context.Context, to raft.NodeID) error {
	err := s.hear(ctx, func(st replica.Status) (quorum.Joint, bool) {
		return quorum.Joint{quorum.Majority{to}}, st.Configuration.IsVoter(to)
	})
	if _, ok := errors.AsType[*silentError](err); ok {
		return &raft.TransferRefusedError{To: to, Reason: "it does not respond"}
	}
	return err
}

// hear waits, for at most an election timeout, until the quorum that needed returns has responded to the leader. It
// returns immediately if wanted is false or this node is not the leader.
func (s *Server) hear(ctx context.Context, needed func(replica.Status) (q quorum.Joint, wanted bool)) error {
	ctx, cancel := context.WithTimeout(ctx, s.o.RequestTimeout)
	defer cancel()
	ticker := time.NewTicker(lookEvery)
	defer ticker.Stop()
	var since uint64
	begun := time.Now()
	for asked := false; ; {
		st, err := s.loop.Status(ctx)
		switch {
		case errors.Is(err, errQueueFull):
		case err != nil:
			return err
		case st.Role != raft.Leader:
			return nil
		default:
			if since == 0 {
				since = max(st.Ticks, 1)
			}
			q, wanted := needed(st)
			answer := answering(st, since)
			if !wanted || q.Spare(answer) >= 0 {
				return nil
			}
			if st.Ticks > since+uint64(st.ElectionTicks) || time.Since(begun) > s.o.RequestTimeout/2 {
				if st.Configuration.Quorum().Spare(answer) < 0 {
					return &unansweredError{definite: true} // the current configuration has no responsive majority either
				}
				return &silentError{slices.DeleteFunc(q.Members(), func(id raft.NodeID) bool { return answer[id] })}
			}
			if !asked && st.Ticks > since { // a read makes the leader send heartbeats immediately
				asked = true
				if err := s.onLoop(ctx, func(r Replica) error {
					r.Read("", replica.Linearizable, func(replica.Result, error) {})
					return nil
				}); err != nil {
					return err
				}
			}
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return &unansweredError{definite: true}
		}
	}
}
