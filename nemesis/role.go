package nemesis

import (
	"slices"
	"strings"
)

// Role describes, for reports, the role that a fault's targets have at injection and what the fault does to them.
type Role struct {
	Is  string `json:"is"`  // "leader" or "follower"; empty for any node
	Did string `json:"did"` // the action in the past tense, e.g. "killed"
}

const (
	RoleLeader   = "leader"
	RoleFollower = "follower"
)

// RoleOf returns the role that the fault of an event targeted.
func RoleOf(e Event) Role {
	f := Recorded(e)
	if !f.targeted() {
		return f.Role
	}
	switch word, _, _ := strings.Cut(e.Aim, ":"); word {
	case "leader", "leaders":
		return Role{RoleLeader, f.Role.Did}
	case "followers":
		return Role{RoleFollower, f.Role.Did}
	}
	return Role{}
}

// Led returns the known leaders at the time that the fault chose its targets, highest term last.
func (e Event) Led() []string {
	if e.Sprung != nil {
		return []string{e.Sprung.Node}
	}
	return slices.Clone(e.Leaders)
}
