package reconfig

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"coup/cluster"
	"coup/nemesis"
)

// A Change describes the membership change that a fault makes.
type Change struct {
	Add    int      // number of nodes to start and add
	Learn  bool     // add them as learners first, if the system has learners
	Remove []string // the nodes to remove
	Demote []string // the voters to make learners; such a change does nothing else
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

// A Confirmer is software that can show which members a majority has committed. That proves a change, so its effect on
// the quorum need not be tested.
type Confirmer interface {
	// ConfirmMembers waits, until ctx is done, for final members that a majority of their voters reports as committed.
	ConfirmMembers(ctx context.Context, c cluster.Cluster) (*cluster.Members, error)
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

// ChangingOnce is like [Changing] for a fault that makes one change.
func ChangingOnce(draw DrawChange, keepsData bool, f nemesis.Fault) nemesis.Fault {
	f.Do = func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
		h, outcome := Reform(ctx, s, draw)
		if h == nil {
			return nil, outcome
		}
		return h, h.TestQuorum(ctx, outcome)
	}
	return Changing(keepsData, f)
}

// Reform makes one change, and returns nil if that was skipped. It does not test the effect on the quorum.
func Reform(ctx context.Context, s *nemesis.Scene, draw DrawChange) (*Held, nemesis.Outcome) {
	if len(nemesis.Serving(s.View, s.Cluster)) == 0 {
		return nil, nemesis.Skipped(errNoMajority)
	}
	nemesis.Pause(ctx, StragglerWait(s))
	c := draw(Removable(s), s.Leader, s.Rand)
	if b, bounded := s.Cluster.(cluster.Bounded); bounded {
		c.Add = min(c.Add, b.Most()-len(s.Cluster.Nodes()))
	}
	claims := claimsOf(slices.Concat(c.Remove, c.Demote), StopsWhenRemoved(s.Cluster))
	if c.Add > 0 {
		claims = append(claims, nemesis.Resource{Kind: nemesis.Newcomers})
	}
	if err := nemesis.Claim(s.View, claims...); err != nil {
		return nil, nemesis.Skipped(err)
	}
	h, err := Hold(ctx, s)
	if err != nil {
		return nil, nemesis.Skipped(err)
	}
	members, err := h.make(ctx, c)
	outcome := nemesis.Outcome{Result: nemesis.ResultInstalled, Targets: h.Targets(), Members: members}
	if errors.Is(err, ErrRefused) {
		if undone := h.Heal(ctx); undone.Result == nemesis.ResultHealed {
			return nil, SkippedAfter(undone, err)
		}
	}
	return h, outcome.Unless(err)
}

// make starts the new nodes, and makes the change.
func (h *Held) make(ctx context.Context, c Change) (*cluster.Members, error) {
	if len(c.Demote) > 0 {
		return h.MakeLearners(ctx, c.Demote)
	}
	spares, err := h.StartSpares(ctx, c.Add)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrRefused, err)
	}
	if c.Learn && h.r.features.Learners && !h.r.stopsWhenRemoved() {
		if members, err := h.MakeLearners(ctx, spares); err != nil {
			return members, err
		}
	}
	return h.Replace(ctx, spares, c.Remove)
}

// SkippedAfter returns the outcome of a fault that was undone because of err. It keeps the requests, since a refused
// change may have taken effect.
func SkippedAfter(undone nemesis.Outcome, err error) nemesis.Outcome {
	skipped := nemesis.Skipped(err)
	skipped.Membership = undone.Membership
	skipped.DroppedChanges = undone.DroppedChanges
	skipped.Breach = undone.Breach
	return skipped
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
	ChangingOnce(newVoters, false, nemesis.Fault{Name: "grow", Minimum: 1, Uses: []nemesis.Ability{nemesis.RoomForOne},
		Summary: "add one or two new nodes as voters in one step, or as learners first; they are removed later"}),
	ChangingOnce(fewerVoters, false, nemesis.Fault{Name: "shrink", Minimum: 3,
		Summary: "remove up to all but one of the voters in one step; they keep running, and rejoin later with their data"}),
	ChangingOnce(anotherVoter, false, nemesis.Fault{Name: "swap", Minimum: 2, Uses: []nemesis.Ability{nemesis.RoomForOne},
		Summary: "replace a voter with a new node in one step; the change is reverted later"}),
	ChangingOnce(removeLeader, true, nemesis.Fault{Name: "remove-leader", Role: nemesis.Role{Is: nemesis.RoleLeader, Did: "removed"}, Minimum: 3,
		Summary: "make the leader remove itself; it keeps running, and rejoins later"}),
}
