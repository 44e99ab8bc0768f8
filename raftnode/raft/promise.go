package raft

// Promises returns the state that must be durable on the sender before m is sent (paper, figure 2): its term, its vote
// in that term, and the index up to which it has accepted the leader's entries. Values that m does not depend on are
// zero.
func (m *Message) Promises() (term uint64, vote NodeID, accepted uint64) {
	term = m.Term
	switch m.Type {
	case MsgPreVote:
		term--
	case MsgPreVoteReply:
		if !m.Reject {
			term = 0 // a granted pre-vote only echoes the requested term
		}
	case MsgVote:
		vote = m.From
	case MsgVoteReply:
		if !m.Reject {
			vote = m.To
		}
	case MsgAppendReply, MsgSnapshotReply:
		if !m.Reject {
			accepted = m.Index
		}
	}
	return term, vote, accepted
}
