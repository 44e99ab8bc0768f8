package actionlog

import "coup/raftnode/raft"

// standing is a node's state at one point in time.
type standing struct {
	role   string // empty if unknown
	term   uint64
	down   bool
	paused bool
}

// changesStanding reports whether a kind of action determines the band along a node's lane, however long ago it was.
func changesStanding(k Kind) bool {
	switch k {
	case Start, Stop, Crash, Pause, Resume, Term, Role:
		return true
	}
	return false
}

// after returns the node's state after an action.
func (s standing) after(a *Action) standing {
	switch a.Kind {
	case Start:
		return standing{role: raft.Follower.String(), term: a.Term}
	case Stop, Crash:
		return standing{term: s.term, down: true}
	case Pause:
		s.paused = true
	case Resume:
		s.paused = false
	case Term:
		s.term = a.Term
	case Role:
		s.role, s.term = a.Role, a.Term
	}
	return s
}

// cssClass returns the CSS class for drawing a lane in this state.
func (s standing) cssClass() string {
	switch {
	case s.down:
		return "down"
	case s.paused:
		return "paused"
	case s.role == "":
		return "unknown"
	}
	return s.role
}

// A band is a section of a node's lane during which its state does not change.
type band struct {
	column   int
	from, to float64
	standing standing
}

// bands returns the bands of each lane, from top to bottom.
func (l *layout) bands() (all []band) {
	bottom := top(len(l.rows))
	for _, id := range l.lanes {
		now := band{column: l.column(id), from: header}
		for i := range l.actions {
			a := &l.actions[i]
			if a.Node != id {
				continue
			}
			next := now.standing.after(a)
			if next == now.standing {
				continue
			}
			if now.to = min(bottom, l.place[i]); now.to > now.from {
				all = append(all, now)
			}
			now = band{column: now.column, from: now.to, standing: next}
		}
		if now.to = bottom; now.to > now.from {
			all = append(all, now)
		}
	}
	return all
}
