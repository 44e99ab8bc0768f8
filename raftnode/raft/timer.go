package raft

// ElectionIn returns the number of ticks until this node campaigns, unless it hears from a leader first.
func (r *Raft) ElectionIn() int { return max(0, r.timeout-r.electionElapsed) }

// TicksUntilWork returns the number of ticks, at least 1, until the next timeout fires if there is no other input. A
// driver may sleep and pass these ticks all at once, but must not wait longer.
func (r *Raft) TicksUntilWork() int {
	left := r.config.ElectionTicks
	switch {
	case r.role == Leader:
		left = min(left-r.electionElapsed, r.heartbeatInterval()-r.heartbeatElapsed)
		if r.transfer.to != "" {
			left = min(left, r.config.ElectionTicks-r.transfer.ticks)
		}
		if r.config.MaxLeaderTicks > 0 {
			left = min(left, r.config.MaxLeaderTicks-r.ticksAsLeader)
		}
	case r.isReadOnly():
		left = 1
	case r.mayCampaign():
		left = r.ElectionIn()
	}
	return max(1, left)
}

// SetElectionIn overrides the election timeout until the timer is next reset. It is for drivers that control when
// elections start.
func (r *Raft) SetElectionIn(ticks int) { r.timeout = r.electionElapsed + ticks }
