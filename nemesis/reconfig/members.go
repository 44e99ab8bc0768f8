package reconfig

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"coup/cluster"
	"coup/history/membership"
	"coup/nemesis"
	"coup/nemesis/primitive"
	"coup/nemesis/turns"
)

// A Change describes the membership change that a fault makes.
type Change struct {
	Add    int      // number of nodes to start and add
	Learn  bool     // add them as learners first, if the system has learners
	Remove []string // the nodes to remove
	Wipe   bool     // kill the removed nodes first; they rejoin with empty disks
	Stay   bool     // with Wipe: leave the dead nodes and their disks for the caller to dispose of
	Again  bool     // add and remove those nodes repeatedly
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

func emptyDisk(voters []string, _ string, rng nemesis.Rand) Change {
	return Change{Remove: nemesis.Shuffled(voters, rng)[:1], Wipe: true}
}

func removeAndReadd(voters []string, leader string, rng nemesis.Rand) Change {
	return Change{Remove: nemesis.Shuffled(nemesis.Without(voters, leader), rng)[:1], Again: true}
}

// Reforming is implemented by software that has its own way to change membership, such as several members in one step.
type Reforming interface {
	cluster.Software
	Reform(ctx context.Context, s *nemesis.Scene, draw DrawChange) (nemesis.Installed, nemesis.Outcome)
}

// MembersProof describes how membership changes are verified.
const MembersProof = "a majority reports the change as committed; after healing, the original membership is restored " +
	"and no other node is running"

// changing fills in f so that it changes the membership through admin commands, and restores it on healing.
// keepsData means that removed nodes must be able to rejoin with their existing data.
func changing(draw DrawChange, keepsData bool, f nemesis.Fault) nemesis.Fault {
	f.Class, f.Groups, f.KeepsQuorum, f.RealNodes, f.Proof = nemesis.ClassMembership, []string{"membership"}, true, true, MembersProof
	f.Systems, f.Patience = "any system with a membership API", Patience
	if keepsData {
		f.Systems = "any system with a membership API whose removed nodes keep running"
	}
	f.Uses = slices.Concat([]nemesis.Ability{ToChangeMembers(keepsData)}, f.Uses, []nemesis.Ability{nemesis.ToGrow,
		nemesis.ToKill})
	f.Do = func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
		installed, outcome := Reform(ctx, s, draw)
		if r, active := installed.(*activeChange); active && outcome.Result == nemesis.ResultInstalled {
			test, err := r.proveEffect(ctx)
			outcome = r.withDropped(WithQuorum(outcome, test, err))
		}
		return installed, outcome
	}
	return f
}

// Reform changes the members in the system's own way if it has one. It does not prove the effect of the change.
func Reform(ctx context.Context, s *nemesis.Scene, draw DrawChange) (nemesis.Installed, nemesis.Outcome) {
	ctx, cancel := context.WithTimeout(ctx, changeTime)
	defer cancel()
	if running, ok := s.Cluster.(cluster.Running); ok {
		if own, can := running.Software().(Reforming); can {
			return own.Reform(ctx, s, draw)
		}
	}
	return changeMembers(ctx, s, draw)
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

// activeChange is an active membership fault that changes one member at a time.
type activeChange struct {
	Change
	nemesis.Executor
	nemesis.PeriodicFault
	scene   *nemesis.Scene
	api     cluster.Administered
	nodes   cluster.Grower
	before  []string           // the original nodes, all of which were members
	added   []string           // the nodes that this fault started
	members []string           // the latest membership confirmed by a majority
	lister  string             // the node that reported it
	failed  membership.Request // the latest command, unless it was acknowledged
	pending time.Time          // until then, a command that got no response may still take effect
	absent  bool               // with Again: the nodes are currently removed

	acknowledged *acknowledgment // the latest change, until a listing shows it
	dropped      []string        // see Outcome.DroppedChanges; those that no outcome has reported yet

	partition nemesis.Successive // of proveEffect
	turns     turns.Queue
}

const (
	// AdminTimeout is the timeout of one membership request.
	AdminTimeout = 5 * time.Second
	// changeTime is how long a fault may take to change the members.
	changeTime = 30 * time.Second
	// PendingTime is how long a command that got no response may still take effect.
	PendingTime = 5 * time.Second
)

func changeMembers(ctx context.Context, s *nemesis.Scene, draw DrawChange) (nemesis.Installed, nemesis.Outcome) {
	a := API(s.Cluster)
	if a == nil || len(nemesis.Serving(s.View, s.Cluster)) == 0 {
		return nil, nemesis.Skipped(errors.New("no majority is left to agree on a change"))
	}
	nemesis.Pause(ctx, StragglerWait(s))
	r := &activeChange{Cluster: s.Cluster, scene: s, api: a, nodes: s.Cluster.(cluster.Grower),
		before: nemesis.IDs(s.Cluster)}
	voters := r.before
	if RejoinsEmpty(a) {
		voters = nemesis.Without(voters, s.Leader) // a removed leader would exit before the others learn of its removal
	}
	if r.Change = draw(voters, s.Leader, s.Rand); r.Again {
		r.Step = r.removeAndRejoin
	}
	if b, bounded := s.Cluster.(cluster.Bounded); bounded {
		r.Add = min(r.Add, b.Most()-len(r.before))
	}
	r.By, r.Rests = r.Executor, nemesis.DrawRhythm(s.Rand).Downs
	objects := nemesis.ResourcesOf(nemesis.TheMembership, r.Remove)
	if r.Wipe || RejoinsEmpty(a) {
		objects = append(objects, nemesis.ResourcesOf(nemesis.TheProcess, r.Remove)...)
	}
	if r.Add > 0 {
		objects = append(objects, nemesis.Resource{Kind: nemesis.Newcomers})
	}
	if err := nemesis.Claim(s.View, objects...); err != nil {
		return nil, nemesis.Skipped(err)
	}
	if err := r.Prove(ctx, r.whole); err != nil {
		return nil, nemesis.Skipped(err)
	}
	err := r.install(ctx)
	outcome := nemesis.Outcome{Result: nemesis.ResultInstalled, Targets: slices.Concat(r.added, r.Remove),
		Members: &cluster.Members{Voters: r.members}}
	if err != nil && r.pending.IsZero() { // every command was refused, or none was sent
		undone := r.Heal(ctx)
		if undone.Result == nemesis.ResultHealed {
			skipped := nemesis.Skipped(err)
			skipped.DroppedChanges = undone.DroppedChanges
			return nil, skipped
		}
		r.dropped = undone.DroppedChanges
	}
	return r, r.withDropped(outcome.Unless(err))
}

// install starts and adds the new nodes, and then removes the nodes in r.Remove.
func (r *activeChange) install(ctx context.Context) error {
	if r.Wipe {
		if _, _, err := primitive.KillNodes(ctx, r.Cluster, r.Remove); err != nil {
			return err
		}
	}
	for range r.Add {
		n, err := r.nodes.Add(ctx, "")
		if err != nil {
			return err
		}
		r.added = append(r.added, n.ID)
		if err := r.setMember(ctx, n.ID, true); err != nil {
			return err
		}
	}
	for _, id := range r.Remove {
		if err := r.setMember(ctx, id, false); err != nil {
			return err
		}
		if (r.Wipe || RejoinsEmpty(r.api)) && !r.Stay {
			if err := r.dismiss(ctx, id); err != nil {
				return err
			}
		}
	}
	r.absent = true
	return nil
}

func (r *activeChange) removeAndRejoin(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, changeTime)
	defer cancel()
	err := r.setMember(ctx, r.Remove[0], r.absent)
	if err == nil {
		r.absent = !r.absent
	}
	return err
}

// setMember adds a node if member is true and removes it otherwise, retrying until the membership shows the change.
func (r *activeChange) setMember(ctx context.Context, id string, member bool) error {
	if e, can := r.Cluster.(cluster.ExitExplainer); can && !member && RejoinsEmpty(r.api) {
		e.ExpectExit(id, r.api.Farewell()) // the node logs this message only when it is removed
	}
	return nemesis.Eventually(ctx, nemesis.ProofPause, func() error { return r.order(ctx, id, member) })
}

// order lists the members, and returns nil if the node's membership is as wanted. Otherwise it sends the admin command
// and returns an error, so that the caller checks again.
func (r *activeChange) order(ctx context.Context, id string, member bool) error {
	listed := time.Now()
	return r.withMembers(ctx, func(ctx context.Context, orders cluster.Administrator, node string) (err error) {
		awaited := r.awaitsListing(id, member, listed)
		if slices.Contains(r.members, id) == member {
			return nil
		}
		if awaited {
			return fmt.Errorf("%s has acknowledged the change of %s, but the members are still %v",
				r.acknowledged.request.Node, id, r.members)
		}
		request := membership.Request{Op: membership.Remove, Member: id, Node: node, Invoke: r.scene.Elapsed()}
		if member {
			request.Op = membership.Add
			nodes := r.Cluster.Nodes()
			err = orders.Add(ctx, node, nodes[slices.IndexFunc(nodes, func(n cluster.Node) bool { return n.ID == id })])
			err = cluster.NameRequest("add "+id, node, err)
		} else {
			err = cluster.NameRequest("remove "+id, node, orders.Remove(ctx, node, id))
		}
		r.turns.Record(node, err)
		request.Return, request.Result, request.Error = r.scene.Elapsed(), ResultOf(err), nemesis.SummarizeError(err)
		if r.failed = request; err == nil {
			r.failed = membership.Request{}
			r.expectListing(request)
		}
		if err != nil && !errors.As(err, new(*cluster.RefusedError)) {
			r.pending = time.Now().Add(PendingTime)
		}
		return cmp.Or(err, fmt.Errorf("%s was asked to add or remove %s, but the members are still %v", node, id, r.members))
	})
}

// withMembers finds a running member that returns a membership confirmed by a majority, stores it in r.members, and
// calls do for that node. Leaders come first, and nodes at which a change has failed come last.
func (r *activeChange) withMembers(ctx context.Context,
	do func(context.Context, cluster.Administrator, string) error) error {
	orders := r.api.Administer(r.Cluster.Nodes())
	defer orders.Close()
	failure := nemesis.ErrNoLeader
	leaders := slices.Clone(r.scene.View.Leaders(ctx))
	slices.Reverse(leaders) // the highest term first
	for _, node := range r.turns.Order(append(leaders, nemesis.Without(nemesis.IDs(r.Cluster), leaders...)...)) {
		if r.members != nil && !slices.Contains(r.members, node) {
			continue
		}
		if state, err := r.Process(ctx, node); err == nil && state.State != "running" {
			continue
		}
		ctx, cancel := context.WithTimeout(ctx, AdminTimeout)
		defer cancel()
		now, err := orders.Members(ctx, node, true)
		if err != nil {
			failure = cluster.NameRequest("list members", node, err)
			continue
		}
		if !slices.Contains(now, node) {
			failure = fmt.Errorf("%s lists the members %v, and is not one of them", node, now)
			continue
		}
		r.members, r.lister = slices.Sorted(slices.Values(now)), node
		return do(ctx, orders, node)
	}
	return failure
}

// whole returns an error if the members differ from the original ones.
func (r *activeChange) whole(ctx context.Context) error {
	return r.withMembers(ctx, func(context.Context, cluster.Administrator, string) error {
		if !SameNodes(r.members, r.before) {
			return fmt.Errorf("the members are %v, but should be %v", r.members, r.before)
		}
		return nil
	})
}

// SameNodes reports whether a and b list the same nodes, in any order.
func SameNodes(a, b []string) bool {
	return slices.Equal(slices.Sorted(slices.Values(a)), slices.Sorted(slices.Values(b)))
}

// dismiss kills a node and deletes it together with its disk.
func (r *activeChange) dismiss(ctx context.Context, id string) error {
	return Dismiss(ctx, r.Executor, id, r.Cluster.(cluster.Killer).Kill, true)
}

// Dismiss terminates a node's process by calling end, and deletes the node from the environment. The caller must have
// verified that the node is not a member.
func Dismiss(ctx context.Context, m nemesis.Executor, id string, end func(context.Context, string) error,
	wipe bool) error {
	state, err := m.Process(ctx, id)
	if err == nil && state.State != "dead" {
		err = end(ctx, id)
	}
	if err != nil && !errors.Is(err, os.ErrProcessDone) { // it may have exited in the meantime
		return err
	}
	forbidExit(m.Cluster, id)
	return m.Cluster.(cluster.Grower).Remove(ctx, id, wipe)
}

// forbidExit ends the permit that a removal has given a node, if that covers any exit.
func forbidExit(c cluster.Cluster, id string) {
	if e, can := c.(cluster.ExitExplainer); can && RemovalStops(c) {
		e.ExpectExit(id, "")
	}
}

// Heal implements Installed. It verifies that a majority agrees on the original members, that the removed nodes are
// running again, and that no additional node is running.
func (r *activeChange) Heal(ctx context.Context) nemesis.Outcome {
	ctx, cancel := r.Healing(ctx)
	defer cancel()
	outcome := nemesis.Outcome{Result: nemesis.ResultHealed, Targets: slices.Concat(r.added, r.Remove),
		Reason:  nemesis.ErrorText(r.Failure),
		Changes: r.Turn}
	err := nemesis.Eventually(ctx, nemesis.ProofPause, func() error { return r.back(ctx) })
	if err == nil {
		outcome.Members = &cluster.Members{Voters: r.members}
		outcome.Processes, err = r.InState(ctx, r.Remove, "running")
	}
	return r.withDropped(outcome.Unless(err))
}

// back takes all remaining steps to restore the original members.
func (r *activeChange) back(ctx context.Context) error {
	if err := r.partition.End(ctx); err != nil {
		return err
	}
	if err := r.scene.RestartExitedLeaders(ctx, slices.Concat(r.added, r.Remove)...); err != nil {
		return err
	}
	if r.failed.Op != "" && time.Now().Before(r.pending) {
		return fmt.Errorf("the last request was %s (%s)", r.failed.Title(), r.failed.Outcome())
	}
	if time.Now().Before(r.pending) {
		return errors.New("an admin command is still pending")
	}
	for _, id := range r.before {
		if !slices.Contains(nemesis.IDs(r.Cluster), id) {
			if _, err := r.nodes.Add(ctx, id); err != nil {
				return err
			}
		}
		if slices.Contains(r.Remove, id) {
			if err := r.Revive(ctx, id); err != nil {
				return err
			}
		}
		if err := r.order(ctx, id, true); err != nil {
			return err
		}
		if slices.Contains(r.Remove, id) {
			forbidExit(r.Cluster, id)
		}
	}
	for _, id := range nemesis.Without(nemesis.IDs(r.Cluster), r.before...) {
		if err := r.setMember(ctx, id, false); err != nil {
			return err
		}
		if err := r.dismiss(ctx, id); err != nil {
			return err
		}
	}
	for _, id := range r.Remove { // a node added before it started may need several seconds to serve clients
		if _, err := r.scene.Status(ctx, id); err != nil {
			return err
		}
	}
	return r.whole(ctx)
}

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
	changing(emptyDisk, false, nemesis.Fault{Name: "replace", Minimum: 3,
		Summary: "kill a node, remove it and wipe its disk; it rejoins later under the same name"}),
	changing(removeAndReadd, true, nemesis.Fault{Name: "readd", Role: nemesis.Role{Is: nemesis.RoleFollower, Did: "removed"}, Minimum: 3,
		Summary: "repeatedly remove a follower and add it back with its data"}),
}
