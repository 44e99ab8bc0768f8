package faults

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"coup/cluster"
	"coup/history/membership"
	"coup/nemesis"
	"coup/nemesis/reconfig"
	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
)

// A memberChange is a membership change made in a single step.
type memberChange struct {
	reconfig.Change          // removed nodes keep running with their data
	demote          []string // voters to demote to learners
	kills           bool     // this fault may have killed the nodes in Remove
	stops           bool     // removed nodes are stopped with SIGTERM and keep their disks
}

// Reform changes the membership with a single admin command. Healing restores the original members. Both are verified
// by the configuration that a majority reports as committed. A disk is never wiped until its node is verified not to be
// a member.
func Reform(ctx context.Context, s *nemesis.Scene, draw reconfig.DrawChange) (nemesis.Installed, nemesis.Outcome) {
	return reform(ctx, s, func(voters []string, leader string) memberChange {
		return memberChange{Change: draw(voters, leader, s.Rand)}
	})
}

func reform(ctx context.Context, s *nemesis.Scene,
	draw func(voters []string, leader string) memberChange) (nemesis.Installed, nemesis.Outcome) {
	if len(nemesis.Serving(s.View, s.Cluster)) == 0 {
		return nil, nemesis.Skipped(errors.New("no majority is left to agree on a change"))
	}
	a, leader, err := newVotersFault(ctx, s)
	if err != nil {
		return nil, nemesis.Skipped(err)
	}
	a.memberChange = draw(a.before, leader)
	if b, bounded := s.Cluster.(cluster.Bounded); bounded {
		a.Add = min(a.Add, b.Most()-len(a.before))
	}
	if err := nemesis.Claim(s.View, a.needs()...); err != nil {
		return nil, nemesis.Skipped(err)
	}
	outcome := nemesis.Outcome{Result: nemesis.ResultInstalled}
	outcome.Members, err = a.install(ctx)
	outcome.Targets = slices.Concat(a.added, a.Remove, a.demote)
	return a, unlessRefused(ctx, a, outcome, err)
}

// toReform lists the abilities that membership changes need.
var toReform = []nemesis.Ability{nemesis.ToGrow, nemesis.ToKill}

var demote = nemesis.Fault{
	Name: "demote", Summary: "demote a minority of the voters, possibly including the leader; they are promoted again " +
		"later",
	Class: nemesis.ClassMembership, Groups: []string{"membership"}, KeepsQuorum: true, Minimum: 3, RealNodes: true,
	Uses: toReform, Proof: reconfig.MembersProof,
	Do: func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
		return reform(ctx, s, func(voters []string, _ string) memberChange {
			return memberChange{demote: nemesis.Shuffled(voters, s.Rand)[:1+s.Rand.IntN((len(voters)-1)/2)]}
		})
	},
}

// unlessRefused returns the outcome of an injection that ended with err. A refused command had no effect, so in that
// case it undoes the preparations and reports the fault as skipped.
func unlessRefused(ctx context.Context, in nemesis.Installed, outcome nemesis.Outcome, err error) nemesis.Outcome {
	if _, ok := errors.AsType[*refusedError](err); !ok {
		return outcome.Unless(err)
	}
	outcome.Result, outcome.Reason = nemesis.ResultSkipped, err.Error()
	undone := in.Heal(ctx)
	if undone.Result != nemesis.ResultHealed {
		outcome.Result, outcome.Reason = nemesis.ResultIndeterminate, err.Error()+"; "+undone.Reason
		return outcome
	}
	return withViolation(outcome, undone)
}

// withViolation adds what a fault has found while it was undone to the outcome that skips it. A refused change may have
// taken effect.
func withViolation(skipped, undone nemesis.Outcome) nemesis.Outcome {
	skipped.Breach = cmp.Or(skipped.Breach, undone.Breach)
	if undone.Membership == nil {
		return skipped
	}
	if violation, found := errors.AsType[*membership.Violation](undone.Membership.Check()); found {
		skipped.Breach = cmp.Or(skipped.Breach, violation.Error())
	}
	return skipped
}

// needs returns the resources to claim. A removed or demoted raftnode keeps running, so other faults may still kill or
// pause it.
func (a memberChange) needs() []nemesis.Resource {
	things := append(nemesis.ResourcesOf(nemesis.TheMembership, a.Remove),
		nemesis.ResourcesOf(nemesis.TheMembership, a.demote)...)
	things = append(things, reconfig.MemberList)
	if a.Add > 0 {
		things = append(things, nemesis.Resource{Kind: nemesis.Newcomers})
	}
	return things
}

// memberFault is an active membership fault.
type memberFault struct {
	adminSession
	memberChange
	nodes  cluster.Grower
	before []string // the original nodes, all of which were members
	added  []string

	nemesis.PeriodicFault
}

// newMemberFault returns a fault whose original members are all current nodes.
func newMemberFault(s *nemesis.Scene) *memberFault {
	c := s.Cluster
	m := raftnodesOf(c)
	return &memberFault{
		raftnodes: m, leader: s.Leader, requests: newRequestLog(s), By: m.Executor,
		before: nemesis.IDs(c), nodes: c.(cluster.Grower),
	}
}

// newVotersFault is like newMemberFault, but first verifies that all nodes are voters. It also returns the leader.
func newVotersFault(ctx context.Context, s *nemesis.Scene) (a *memberFault, leader string, err error) {
	a = newMemberFault(s)
	ctx, cancel := context.WithTimeout(ctx, nemesis.ProofTime)
	defer cancel()
	agreed, err := a.until(ctx, a.checkRestored)
	if err != nil {
		return nil, "", fmt.Errorf("the members are not the expected ones: %w", err)
	}
	a.requests = newRequestLog(s) // earlier listings may show the changes of another fault
	a.requests.listed(a.leader, time.Now(), agreed)
	return a, a.leader, nil // confirmed by a quorum, so it may differ from the scene's
}

// install makes the chosen change and verifies it.
func (a *memberFault) install(ctx context.Context) (*cluster.Members, error) {
	if err := a.startNewNodes(ctx); err != nil {
		return nil, err
	}
	arrivals := a.additions(a.added)
	if a.Learn {
		for i := range arrivals {
			arrivals[i].Op = confchange.AddLearner
		}
		if _, err := a.change(ctx, arrivals); err != nil {
			return nil, err
		}
		arrivals = changesOf(confchange.Promote, a.added)
	}
	changes := append(changesOf(confchange.Remove, a.Remove), changesOf(confchange.Demote, a.demote)...)
	agreed, err := a.change(ctx, append(arrivals, changes...))
	if err != nil {
		return nil, err
	}
	return recordOf(agreed), nil
}

func names(nodes []raft.NodeID) (all []string) {
	for _, id := range nodes {
		all = append(all, string(id))
	}
	return all
}

// recordOf converts a configuration to the form that a run records.
func recordOf(c raft.Configuration) *cluster.Members {
	m := &cluster.Members{Voters: names(c.Voters), Outgoing: names(c.Outgoing), Learners: names(c.Learners),
		LearnersNext: names(c.LearnersNext), Promote: names(c.Promote), ReadOnly: names(c.ReadOnly), Cluster: c.Cluster}
	for id, address := range c.Addresses {
		if m.Addresses == nil {
			m.Addresses = map[string]string{}
		}
		m.Addresses[string(id)] = address
	}
	return m
}

// startNewNodes starts any new nodes that do not exist yet, and waits until they can be added.
func (a *memberFault) startNewNodes(ctx context.Context) error {
	for len(a.added) < a.Add {
		n, err := a.nodes.Add(ctx, "")
		if err != nil {
			return err
		}
		a.added = append(a.added, n.ID)
	}
	return a.ready(ctx, a.added)
}

func changesOf(op confchange.Op, nodes []string) (all []confchange.Change) {
	for _, id := range nodes {
		all = append(all, confchange.Change{Op: op, Node: raft.NodeID(id)})
	}
	return all
}

// additions returns the changes that add nodes as voters, with their addresses.
func (m raftnodes) additions(nodes []string) []confchange.Change {
	all := changesOf(confchange.Add, nodes)
	for i := range all {
		for _, n := range m.Cluster.Nodes() {
			if n.ID == string(all[i].Node) {
				all[i].Address = n.Address
			}
		}
	}
	return all
}

// checkRestored returns an error if c differs from the original members.
func (a *memberFault) checkRestored(c raft.Configuration) error {
	if changes := a.restoringChanges(c); len(changes) > 0 {
		return fmt.Errorf("the changes %v are still needed to restore the members %v", changes, a.before)
	}
	return nil
}

// restoringChanges returns the changes that restore the original voters and remove all other members.
func (a *memberFault) restoringChanges(c raft.Configuration) (changes []confchange.Change) {
	for _, id := range a.before {
		switch node := raft.NodeID(id); {
		case slices.Contains(c.Voters, node):
		case c.Contains(node):
			changes = append(changes, changesOf(confchange.Promote, []string{id})...)
		default:
			changes = append(changes, a.additions([]string{id})...)
		}
	}
	for _, id := range c.Members() {
		if !slices.Contains(a.before, string(id)) {
			changes = append(changes, confchange.Change{Op: confchange.Remove, Node: id})
		}
	}
	return changes
}

// Heal implements Installed. It verifies that a majority agrees on the original members, that the affected ones are
// running, and that no additional node is running.
func (a *memberFault) Heal(ctx context.Context) nemesis.Outcome {
	ctx, cancel := a.Healing(ctx)
	defer cancel()
	outcome := nemesis.Outcome{
		Result: nemesis.ResultHealed, Targets: slices.Concat(a.added, a.Remove, a.demote),
		Reason: nemesis.ErrorText(a.Failure), Changes: a.Turn,
	}
	var agreed raft.Configuration
	err := nemesis.Eventually(ctx, operatorPause, func() (err error) {
		if !a.settle(ctx) {
			return errors.New("an admin command is still pending")
		}
		agreed, err = a.attempt(ctx)
		return err
	})
	outcome.Breach = a.broken
	outcome.Membership = a.requests.soFar()
	if err == nil {
		outcome.Members = recordOf(agreed)
		outcome.Processes, err = a.InState(ctx, slices.Concat(a.Remove, a.demote), "running")
	}
	return outcome.Unless(err)
}

// attempt takes all remaining steps to restore the original members.
func (a *memberFault) attempt(ctx context.Context) (raft.Configuration, error) {
	for _, id := range nemesis.Without(a.before, nemesis.IDs(a.Cluster)...) {
		if _, err := a.nodes.Add(ctx, id); err != nil {
			return raft.Configuration{}, err
		}
	}
	if a.kills {
		if err := a.Each(a.Remove, func(id string) error { return a.Revive(ctx, id) }); err != nil {
			return raft.Configuration{}, err
		}
	}
	agreed, err := a.agreed(ctx)
	if err != nil {
		return agreed, err
	}
	if changes := a.restoringChanges(agreed); len(changes) > 0 {
		if err := a.ready(ctx, arriving(changes)); err != nil {
			return agreed, err
		}
		if agreed, err = a.change(ctx, changes); err != nil {
			return agreed, err
		}
	}
	// Delete only nodes that are verified not to be members.
	for _, id := range nemesis.Without(nemesis.IDs(a.Cluster), a.before...) {
		if agreed.Contains(raft.NodeID(id)) {
			return agreed, fmt.Errorf("%s is still a member", id)
		}
		if err := a.deleteNode(ctx, id); err != nil {
			return agreed, err
		}
	}
	return agreed, a.checkRestored(agreed)
}

// arriving returns the nodes that the changes make voters.
func arriving(changes []confchange.Change) (nodes []string) {
	for _, c := range changes {
		if c.Op == confchange.Add || c.Op == confchange.Promote {
			nodes = append(nodes, string(c.Node))
		}
	}
	return nodes
}

// deleteNode deletes a node, together with its disk unless a.stops is set. The caller must have verified that it is not
// a member.
func (a *memberFault) deleteNode(ctx context.Context, id string) error {
	end := a.Cluster.(cluster.Killer).Kill
	if a.stops {
		end = a.Cluster.(cluster.Stopper).Stop
	}
	return reconfig.Dismiss(ctx, a.Executor, id, end, !a.stops)
}
