package reconfig

import (
	"context"
	"errors"
	"slices"
	"time"

	"coup/cluster"
	"coup/nemesis"
)

// A Change describes the membership change that a fault makes.
type Change struct {
	Add    int      // number of nodes to start and add
	Learn  bool     // add them as learners first, if the system has learners
	Remove []string // the nodes to remove
}

// A DrawChange chooses a membership change. voters omits the leader if the leader cannot be removed.
type DrawChange func(voters []string, leader string, rng nemesis.Rand) Change

func newVoters(_ []string, _ string, rng nemesis.Rand) Change {
	return Change{Add: 1 + rng.IntN(2), Learn: rng.IntN(2) == 0}
}

func fewerVoters(voters []string, _ string, rng nemesis.Rand) Change {
	return Change{Remove: nemesis.Shuffled(voters, rng)[:1+rng.IntN(len(voters)-1)]}
}

func anotherVoter(voters []string, _ string, rng nemesis.Rand) Change {
	return Change{Add: 1, Remove: nemesis.Shuffled(voters, rng)[:1]}
}

func removeLeader(_ []string, leader string, _ nemesis.Rand) Change {
	return Change{Remove: []string{leader}}
}

// Reforming is implemented by software that has its own way to change membership, such as several members in one step.
type Reforming interface {
	cluster.Software
	Reform(ctx context.Context, s *nemesis.Scene, draw DrawChange) (nemesis.Installed, nemesis.Outcome)
	BeginRemoval(ctx context.Context, s *nemesis.Scene) (Removal, error)
}

// MembersProof describes how membership changes are verified.
const MembersProof = "a majority reports the change as committed; after healing, the original membership is restored " +
	"and no other node is running"

// Changing fills in f, except for Do, as a fault that changes the membership and restores it on healing. keepsData
// means that removed nodes must be able to rejoin with their existing data.
func Changing(keepsData bool, f nemesis.Fault) nemesis.Fault {
	f.Class, f.Groups, f.KeepsQuorum, f.RealNodes, f.Proof = nemesis.ClassMembership, []string{"membership"}, true, true, MembersProof
	f.Systems, f.Patience = "any system with a membership API", Patience
	if keepsData {
		f.Systems = "any system with a membership API whose removed nodes keep running"
	}
	f.Uses = slices.Concat([]nemesis.Ability{ToChangeMembers(keepsData)}, f.Uses, []nemesis.Ability{nemesis.ToGrow,
		nemesis.ToKill})
	return f
}

// changing fills in f so that it makes one change.
func changing(draw DrawChange, keepsData bool, f nemesis.Fault) nemesis.Fault {
	f.Do = func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
		installed, outcome := Reform(ctx, s, draw)
		return installed, TestQuorum(ctx, installed, outcome)
	}
	return Changing(keepsData, f)
}

// changeTime is how long a fault may take to change the members.
const changeTime = 30 * time.Second

// Reform changes the members in the system's own way if it has one. It does not prove the effect of the change.
func Reform(ctx context.Context, s *nemesis.Scene, draw DrawChange) (nemesis.Installed, nemesis.Outcome) {
	ctx, cancel := context.WithTimeout(ctx, changeTime)
	defer cancel()
	if own := reformer(s.Cluster); own != nil {
		return own.Reform(ctx, s, draw)
	}
	return changeMembers(ctx, s, draw)
}

// reformer returns the cluster's software if it has its own way to change the members, and nil otherwise.
func reformer(c cluster.Cluster) (own Reforming) {
	if running, ok := c.(cluster.Running); ok {
		own, _ = running.Software().(Reforming)
	}
	return own
}

// ToChangeMembers requires a membership API and, if keepsData is set, that removed nodes can rejoin with their
// data.
func ToChangeMembers(keepsData bool) nemesis.Ability {
	return func(c cluster.Cluster) error {
		switch a := API(c); {
		case cluster.TraitsOf(c).AdminAPI:
		case a == nil:
			return ErrNoMembershipAPI
		case keepsData && RejoinsEmpty(a):
			return ErrRejoinsEmpty
		}
		return nil
	}
}

// ErrNoMembershipAPI is the error of an ability that needs [API].
var ErrNoMembershipAPI = errors.New("a system with a membership API: see docs/guides/membership.md")

// ErrRejoinsEmpty is the error of an ability that [RejoinsEmpty] rules out.
var ErrRejoinsEmpty = errors.New("a system whose removed nodes keep running and can rejoin with their data")

// API returns the cluster's software if it implements the generic membership API, and nil otherwise.
func API(c cluster.Cluster) cluster.Administered {
	r, ok := c.(cluster.Running)
	if !ok {
		return nil
	}
	a, can := r.Software().(cluster.Administered)
	if !can || a.Administer(nil) == nil {
		return nil
	}
	return a
}

// RejoinsEmpty reports whether a removed node exits, and can rejoin only with an empty disk.
func RejoinsEmpty(a cluster.Administered) bool { return a.Farewell() != "" }

// Changes lists the faults that make one membership change, and undo it on healing.
var Changes = []nemesis.Fault{
	changing(newVoters, false, nemesis.Fault{Name: "grow", Minimum: 1, Uses: []nemesis.Ability{nemesis.RoomForOne},
		Summary: "add one or two new nodes as voters in one step, or as learners first; they are removed later"}),
	changing(fewerVoters, false, nemesis.Fault{Name: "shrink", Minimum: 3,
		Summary: "remove up to all but one of the voters in one step; they keep running, and rejoin later with their data"}),
	changing(anotherVoter, false, nemesis.Fault{Name: "swap", Minimum: 2, Uses: []nemesis.Ability{nemesis.RoomForOne},
		Summary: "replace a voter with a new node in one step; the change is reverted later"}),
	changing(removeLeader, true, nemesis.Fault{Name: "remove-leader", Role: nemesis.Role{Is: nemesis.RoleLeader, Did: "removed"}, Minimum: 3,
		Summary: "make the leader remove itself; it keeps running, and rejoins later"}),
}
