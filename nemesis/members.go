package nemesis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"coup/cluster"
)

// Change is what a fault does to the members of a cluster.
type Change struct {
	Add    int      // how many nodes are started and made members
	Learn  bool     // they have no vote at first, where the system knows that
	Remove []string // that leave
	Wipe   bool     // those are killed first, and come back with empty disks
	Stay   bool     // with Wipe: the caller takes those away, which are dead and have their disks until then
	Again  bool     // those come back and leave again, repeatedly
}

// DrawChange decides what to change. The leader is not among the voters where it cannot leave.
type DrawChange func(voters []string, leader string, rng Rand) Change

func newVoters(_ []string, _ string, rng Rand) Change {
	return Change{Add: 1 + rng.IntN(2), Learn: rng.IntN(2) == 0}
}

func fewerVoters(voters []string, _ string, rng Rand) Change {
	return Change{Remove: Shuffled(voters, rng)[:1+rng.IntN(len(voters)-1)]}
}

func anotherVoter(voters []string, _ string, rng Rand) Change {
	return Change{Add: 1, Remove: Shuffled(voters, rng)[:1]}
}

func removeLeader(_ []string, leader string, _ Rand) Change { return Change{Remove: []string{leader}} }

func emptyDisk(voters []string, _ string, rng Rand) Change {
	return Change{Remove: Shuffled(voters, rng)[:1], Wipe: true}
}

func outAndIn(voters []string, leader string, rng Rand) Change {
	return Change{Remove: Shuffled(Without(voters, leader), rng)[:1], Again: true}
}

// Reforming is software that changes its members in a way of its own, such as all in one step.
type Reforming interface {
	cluster.Software
	Reform(ctx context.Context, s *Scene, draw DrawChange) (Installed, Outcome)
}

// MembersProof says how changes of members are proven.
const MembersProof = "a majority reports the change as committed; after healing the members are those before, and no " +
	"other node runs"

// changing completes the fault that changes the members by orders to the nodes, and later makes them those from before.
// With their data: nodes that have left come back with what they had on their disks.
func changing(draw DrawChange, withTheirData bool, f Fault) Fault {
	f.Class, f.Groups, f.KeepsQuorum, f.RealNodes, f.Proof = ClassMembership, []string{"membership"}, true, true, MembersProof
	f.Systems = "any system with a membership API"
	if withTheirData {
		f.Systems = "any system with a membership API whose removed nodes keep running"
	}
	f.Uses = slices.Concat([]Ability{toChangeMembers(withTheirData)}, f.Uses, []Ability{ToGrow, ToKill})
	f.Do = func(ctx context.Context, s *Scene) (Installed, Outcome) {
		if running, says := s.Cluster.(cluster.Running); says {
			if own, can := running.Software().(Reforming); can {
				return own.Reform(ctx, s, draw)
			}
		}
		return reform(ctx, s, draw)
	}
	return f
}

// toChangeMembers is of faults that have nodes leave, and come back with their data or without.
func toChangeMembers(withTheirData bool) Ability {
	return func(c cluster.Cluster) error {
		switch a := administered(c); {
		case cluster.TraitsOf(c).Orders:
		case a == nil:
			return errNoMembershipAPI
		case withTheirData && joinsAnew(a):
			return errors.New("a system whose removed nodes keep running and can rejoin with their data")
		}
		return nil
	}
}

var errNoMembershipAPI = errors.New("a system with a membership API: see docs/guides/membership.md")

// administered is the software of a cluster whose members come and go by orders that any administrator gives; nil if
// there are none.
func administered(c cluster.Cluster) cluster.Administered {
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

// joinsAnew reports whether a node that was removed ends itself, and can only join with an empty disk.
func joinsAnew(a cluster.Administered) bool { return a.Farewell() != "" }

// reformed is a change of members in force, made one by one.
type reformed struct {
	Change
	Executor
	PeriodicFault
	scene   *Scene
	by      cluster.Administered
	nodes   cluster.Grower
	before  []string  // the nodes at first, all of them members
	added   []string  // by this fault
	members []string  // as a majority has confirmed them last
	pending time.Time // until then an order without an answer may take effect
	absent  bool      // with Again: the nodes are removed at present
}

const (
	// askTime bounds one request about members.
	askTime = 5 * time.Second
	// pendingTime is how long an order without an answer may still take effect.
	pendingTime = 5 * time.Second
)

func reform(ctx context.Context, s *Scene, draw DrawChange) (Installed, Outcome) {
	a := administered(s.Cluster)
	if a == nil || len(Serving(s.View, s.Cluster)) == 0 {
		return nil, Skipped(errors.New("no majority is left to agree on a change"))
	}
	r := &reformed{Executor: Executor{s.Cluster}, scene: s, by: a, nodes: s.Cluster.(cluster.Grower),
		before: IDs(s.Cluster)}
	voters := r.before
	if joinsAnew(a) {
		voters = Without(voters, s.Leader) // it would end itself before all know that it has left
	}
	if r.Change = draw(voters, s.Leader, s.Rand); r.Again {
		r.Step = r.comeAndGo
	}
	if b, bounded := s.Cluster.(cluster.Bounded); bounded {
		r.Add = min(r.Add, b.Most()-len(r.before))
	}
	r.By, r.Rests = r.Executor, DrawRhythm(s.Rand).Downs
	things := ResourcesOf(TheMembership, r.Remove)
	if r.Wipe || joinsAnew(a) {
		things = append(things, ResourcesOf(TheProcess, r.Remove)...)
	}
	if r.Add > 0 {
		things = append(things, Resource{Kind: Newcomers})
	}
	if err := Claim(s.View, things...); err != nil {
		return nil, Skipped(err)
	}
	if err := r.Prove(ctx, r.whole); err != nil {
		return nil, Skipped(err)
	}
	err := r.install(ctx)
	outcome := Outcome{Result: ResultInstalled, Targets: slices.Concat(r.added, r.Remove),
		Members: &cluster.Members{Voters: r.members}}
	if err != nil && r.pending.IsZero() { // every order was refused, or there was none
		if undone := r.Heal(ctx); undone.Result == ResultHealed {
			return nil, Skipped(err)
		}
	}
	return r, outcome.Unless(err)
}

// install starts the newcomers and makes them members, and then has others leave.
func (r *reformed) install(ctx context.Context) error {
	if r.Wipe {
		if _, _, err := KillNodes(ctx, r.Cluster, r.Remove); err != nil {
			return err
		}
	}
	for range r.Add {
		n, err := r.nodes.Add(ctx, "")
		if err != nil {
			return err
		}
		r.added = append(r.added, n.ID)
		if err := r.bring(ctx, n.ID, true); err != nil {
			return err
		}
	}
	for _, id := range r.Remove {
		if err := r.bring(ctx, id, false); err != nil {
			return err
		}
		if (r.Wipe || joinsAnew(r.by)) && !r.Stay {
			if err := r.dismiss(ctx, id); err != nil {
				return err
			}
		}
	}
	r.absent = true
	return nil
}

func (r *reformed) comeAndGo(ctx context.Context) error {
	err := r.bring(ctx, r.Remove[0], r.absent)
	if err == nil {
		r.absent = !r.absent
	}
	return err
}

// bring makes a node a member, or none, and proves it.
func (r *reformed) bring(ctx context.Context, id string, member bool) error {
	if e, can := r.Cluster.(cluster.ExitExplainer); can && !member && joinsAnew(r.by) {
		e.ExpectExit(id, r.by.Farewell()) // what it says then, it says for no other reason
	}
	return Eventually(ctx, ProofPause, func() error { return r.order(ctx, id, member) })
}

// order asks who the members are, and gives an order unless they are right.
func (r *reformed) order(ctx context.Context, id string, member bool) error {
	return r.ask(ctx, func(ctx context.Context, orders cluster.Administrator, node string) (err error) {
		if slices.Contains(r.members, id) == member {
			return nil
		}
		if member {
			nodes := r.Cluster.Nodes()
			err = orders.Add(ctx, node, nodes[slices.IndexFunc(nodes, func(n cluster.Node) bool { return n.ID == id })])
			err = cluster.NameRequest("add "+id, node, err)
		} else {
			err = cluster.NameRequest("remove "+id, node, orders.Remove(ctx, node, id))
		}
		if err != nil && !errors.As(err, new(*cluster.RefusedError)) {
			r.pending = time.Now().Add(pendingTime)
		}
		return cmp.Or(err, fmt.Errorf("%s was told of %s, and the members were still %v", node, id, r.members))
	})
}

// ask finds a node that says who the members are, as a majority confirms, and does something there.
func (r *reformed) ask(ctx context.Context, do func(context.Context, cluster.Administrator, string) error) error {
	orders := r.by.Administer(r.Cluster.Nodes())
	defer orders.Close()
	failure := ErrNoLeader
	leaders := slices.Clone(r.scene.View.Leaders(ctx))
	slices.Reverse(leaders) // the highest term first
	for _, node := range append(leaders, Without(IDs(r.Cluster), leaders...)...) {
		ctx, cancel := context.WithTimeout(ctx, askTime)
		defer cancel()
		now, err := orders.Members(ctx, node, true)
		if err != nil {
			failure = cluster.NameRequest("list members", node, err)
			continue
		}
		r.members = slices.Sorted(slices.Values(now))
		return do(ctx, orders, node)
	}
	return failure
}

// whole returns how the members differ from those before.
func (r *reformed) whole(ctx context.Context) error {
	return r.ask(ctx, func(context.Context, cluster.Administrator, string) error {
		if !slices.Equal(r.members, slices.Sorted(slices.Values(r.before))) {
			return fmt.Errorf("the members are %v, and not %v", r.members, r.before)
		}
		return nil
	})
}

// dismiss takes away a node with its disk.
func (r *reformed) dismiss(ctx context.Context, id string) error {
	return r.Dismiss(ctx, id, r.Cluster.(cluster.Killer).Kill, true)
}

// Dismiss takes away a node that is proven to be no member, once end has ended its process.
func (m Executor) Dismiss(ctx context.Context, id string, end func(context.Context, string) error, wipe bool) error {
	state, err := m.Process(ctx, id)
	if err == nil && state.State != "dead" {
		err = end(ctx, id)
	}
	if err != nil && !errors.Is(err, os.ErrProcessDone) { // it may have ended itself meanwhile
		return err
	}
	return m.Cluster.(cluster.Grower).Remove(ctx, id, wipe)
}

// Heal implements Installed. The proof is that a majority agrees on the members from before, that the changed ones run,
// and that no other node does.
func (r *reformed) Heal(ctx context.Context) Outcome {
	ctx, cancel := r.Healing(ctx)
	defer cancel()
	outcome := Outcome{Result: ResultHealed, Targets: slices.Concat(r.added, r.Remove), Reason: ErrorText(r.Failure),
		Changes: r.Turn}
	err := Eventually(ctx, ProofPause, func() error { return r.back(ctx) })
	if err == nil {
		outcome.Members = &cluster.Members{Voters: r.members}
		outcome.Processes, err = r.InState(ctx, r.Remove, "running")
	}
	return outcome.Unless(err)
}

// back does everything that is missing to have the members from before.
func (r *reformed) back(ctx context.Context) error {
	if time.Now().Before(r.pending) {
		return errors.New("an order is still pending")
	}
	for _, id := range r.before {
		if !slices.Contains(IDs(r.Cluster), id) {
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
	}
	for _, id := range Without(IDs(r.Cluster), r.before...) {
		if err := r.bring(ctx, id, false); err != nil {
			return err
		}
		if err := r.dismiss(ctx, id); err != nil {
			return err
		}
	}
	for _, id := range r.Remove { // it was a member before it started, and may yet take seconds to serve clients
		if _, err := r.scene.ask(ctx, id); err != nil {
			return err
		}
	}
	return r.whole(ctx)
}
