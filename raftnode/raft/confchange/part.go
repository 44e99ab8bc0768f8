package confchange

import "slices"

// Part returns a human-readable description of a member's role, including any pending change to it.
func (c Configuration) Part(id NodeID) string {
	switch {
	case slices.Contains(c.LearnersNext, id):
		return "voter, to be learner"
	case c.Joint() && slices.Contains(c.Voters, id) && !slices.Contains(c.Outgoing, id):
		return "voter, new"
	case slices.Contains(c.Voters, id) && !slices.Contains(c.Retire, id):
		return "voter"
	case slices.Contains(c.Outgoing, id), slices.Contains(c.Retire, id):
		return "voter, to be removed"
	case slices.Contains(c.Promote, id):
		return "learner, to be voter"
	case slices.Contains(c.Learners, id):
		return "learner"
	}
	return "read-only"
}
