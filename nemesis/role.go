package nemesis

import "slices"

// Role describes, for reports, the role that a fault's targets have at injection and what the fault does to them.
type Role struct {
	Is  string `json:"is"`  // "leader" or "follower"; empty for any node
	Did string `json:"did"` // the action in the past tense, e.g. "killed"
}

const (
	RoleLeader   = "leader"
	RoleFollower = "follower"
)

// Led returns the known leaders at the time that the fault chose its targets, highest term last.
func (e Event) Led() []string {
	if e.Sprung != nil {
		return []string{e.Sprung.Node}
	}
	return slices.Clone(e.Leaders)
}
