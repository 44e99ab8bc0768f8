package main

import (
	"context"
	"fmt"

	"coup/benchmark/node"
	"coup/systems/file/kit"
)

// roleRequests are the requests that the client of roles.toml has in addition.
var roleRequests = []string{"add-learner", "promote-member", "demote-member", "transfer-to-member", "replace-voters"}

// assignedRoles maps requests to the roles of node.Client.Assign.
var assignedRoles = map[string]string{"add-learner": "learner", "promote-member": "voter", "demote-member": "demoted",
	"transfer-to-member": "leader"}

// doWithRoles is like do, but also changes roles, lists the learners, and reports the applied index and the hash.
func doWithRoles(ctx context.Context, c node.Client, r kit.Request) (kit.Answer, error) {
	if role, assigns := assignedRoles[r.Op]; assigns {
		return kit.Answer{}, c.Assign(ctx, r.Member.Address, role)
	}
	switch r.Op {
	case "replace-voters":
		if len(r.Add) != 1 {
			return kit.Answer{}, fmt.Errorf("%w: a replacement adds exactly one node", node.ErrRefused)
		}
		var removed []string
		for _, member := range r.Remove {
			removed = append(removed, member.Address)
		}
		return kit.Answer{}, c.Replace(ctx, r.Add[0].Address, removed)
	case "list-members":
		roles, err := c.Roles(ctx)
		return kit.Answer{Value: roles.Voters, Learners: roles.Learners}, err
	case "role":
		status, err := c.Status(ctx)
		return kit.Answer{Value: status.Leads, Term: status.Term, Applied: status.Applied,
			StateHash: fmt.Sprint(status.Hash)}, err
	}
	return do(ctx, c, r)
}
