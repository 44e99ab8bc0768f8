package requests

import (
	"slices"

	"coup/history"
)

// servers tells whether only the leader serves an operation, in a system whose followers serve others.
type servers struct {
	sharing
	latest   string   // the node of the latest success
	served   []string // the nodes of all successes
	refusers []string // the nodes that served other operations, and refused this one before they had ever served it
}

// leaderOnly reports whether one node at a time has served the operation, and several have refused it from the start.
// A single node that lacks an operation is no follower, but broken.
func (s *servers) leaderOnly() bool {
	return s != nil && s.successes > 0 && len(s.refusers) > 1 && !s.shared()
}

// followServers takes a completion.
func (l *Ledger) followServers(op *history.Op) {
	s := l.servers[op.F]
	if s == nil {
		s = new(servers)
		l.servers[op.F] = s
	}
	served := slices.Contains(s.served, op.Asked)
	if Refused(op) {
		if !served && !slices.Contains(s.refusers, op.Asked) && l.Serves(op.Asked, Changes(op), op.Invoke) {
			s.refusers = append(s.refusers, op.Asked)
		}
		return
	}
	if s.successes++; s.latest != op.Asked {
		s.turns++
	}
	if s.latest = op.Asked; !served {
		s.served = append(s.served, op.Asked)
	}
}

// atFollower reports whether a request that only the leader serves went to another node.
func (l *Ledger) atFollower(op *history.Op) bool {
	s := l.servers[op.F]
	return s.leaderOnly() && s.latest != op.Asked
}
