package player

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/primitive"
	"coup/nemesis/reconfig"
	"coup/nemesis/script"
)

// This file has the steps that take a node out of the cluster, and those that destroy its state. Raft does not tolerate
// a member that forgets, so the latter need a proven removal.

// OldCopy is the name of the fault, and of the action, that restarts a node on an older copy of its files.
const OldCopy = "old-copy"

// errPartitioned is the error of a step that deletes or creates a node, whose links could not be proven then.
var errPartitioned = errors.New("the nodes are partitioned")

// errSeveral keeps a node that has forgotten its removal from forming a majority with others that have missed theirs.
var errSeveral = errors.New("only a node that is expelled alone may lose its data")

// playerRemoval holds the nodes that a script has expelled.
type playerRemoval struct {
	driver   *reconfig.Held // nil if the script expels none, or if not all nodes were voters when it began
	used     bool           // the driver has been asked to expel some
	expelled map[string]*expelledNode
	actions  []*nemesis.ScriptAction // that last until those nodes are readmitted
	copies   map[string]*primitive.DiskCopy
	restored nemesis.Outcome // the driver's latest attempt to restore the members
	damage   *nemesis.Damage // of the latest node that was reverted
}

// An expelledNode belongs to the driver, which may delete it from the cluster at any time.
type expelledNode struct {
	members  *cluster.Members // that a majority has listed without it; nil unless it is still certain to be no member
	wiped    bool             // and not started since
	isNew    bool             // it has been started with an empty disk
	reverted bool             // its disk holds an older copy
}

func (r *playerRemoval) has(node string) bool { return r.expelled[node] != nil }

func (r *playerRemoval) nodes() []string { return slices.Sorted(maps.Keys(r.expelled)) }

// toExpel requires a membership API.
func toExpel(c cluster.Cluster) error {
	if cluster.IsSequential(c) || nemesis.ToGrow(c) != nil {
		return reconfig.ErrNoMembershipAPI
	}
	return cmp.Or(reconfig.ToChangeMembers(false)(c), nemesis.ToKill(c))
}

func toCopyDisks(c cluster.Cluster) error {
	if _, copies := c.(cluster.DiskCopier); !copies {
		return errors.New("an environment that can copy disks")
	}
	return nemesis.ToWriteDisks(c)
}

// checkPresent returns an error unless all nodes but the expelled ones and some others run, and are connected.
func (p *player) checkPresent(except []string) error {
	rest := slices.DeleteFunc(nemesis.Without(p.nodes, except...), p.removal.has)
	if len(rest) == 0 {
		return errors.New("no voter would be left")
	}
	if i := slices.IndexFunc(rest, p.isHalted); i >= 0 {
		return errors.New(rest[i] + " does not run")
	}
	if links := nemesis.AllLinks(rest); len(nemesis.LinksWithout(links, p.cutNow())) < len(links) {
		return errors.New("the remaining voters are partitioned")
	}
	return nil
}

// checkRemainingVoters returns why the cluster need not make progress without its expelled nodes, or nil if it must.
func (p *player) checkRemainingVoters() error {
	if len(p.removal.expelled) == 0 {
		return nil
	}
	for _, node := range p.removal.nodes() {
		if p.removal.expelled[node].members == nil {
			return errors.New(node + " may be a member")
		}
	}
	return p.checkPresent(nil)
}

// checkExpellable returns why nodes cannot be handed to the driver, or nil if they can.
func (p *player) checkExpellable(ctx context.Context, nodes []string) error {
	if p.removal.driver == nil {
		return errors.New("it could not confirm that all nodes were voters")
	}
	for _, e := range p.removal.expelled {
		if e.wiped || e.isNew || e.reverted {
			return errSeveral
		}
	}
	for _, node := range nodes {
		stops := !p.processes[node].crashed && reconfig.StopsWhenRemoved(p.scene.Cluster)
		if stops && node == (playerCluster{p, ctx}).LatestLeader() {
			return errors.New("the leader would exit before the others learn of its removal")
		}
		if stops && len(p.network.cuts) > 0 {
			return errPartitioned
		}
	}
	running := p.where(nodes, func(process *playerProcess) bool { return !process.crashed })
	return cmp.Or(p.checkStrikable(ctx, running), p.checkUndisturbed(nodes...), p.checkPresent(nodes))
}

// checkUndisturbed disarms nodes that may be deleted next, and returns an error if another step is still to be undone.
func (p *player) checkUndisturbed(nodes ...string) error {
	for _, node := range nodes {
		if p.disarm(node); p.processes[node].paused != nil {
			return errors.New(node + " is paused")
		}
		if slices.ContainsFunc(p.breakages, func(b *breakage) bool { return b.node == node }) {
			return errors.New(node + " has not been repaired")
		}
	}
	return nil
}

// expel removes nodes, and waits until a majority lists the members without them.
func (p *player) expel(ctx context.Context, s selected) error {
	r := &p.removal
	nodes := slices.DeleteFunc(slices.Clone(s.nodes), r.has)
	if len(nodes) == 0 {
		return nil
	}
	if err := p.checkExpellable(ctx, nodes); err != nil {
		return err
	}
	p.awaitProofs()
	p.disturb()
	defer p.disturb()
	var actions []*nemesis.ScriptAction
	for _, node := range nodes {
		r.expelled[node] = new(expelledNode)
		actions = append(actions, p.beginNamed(nemesis.RemoveMember, node))
	}
	r.actions = append(r.actions, actions...)
	r.used = true
	dead := p.where(nodes, func(process *playerProcess) bool { return process.crashed })
	members, err := r.driver.Expel(ctx, nodes, dead)
	p.noteViolation(r.driver.Violation())
	for i, a := range actions {
		p.prove(a, nemesis.Outcome{Members: members}, err)
		if err == nil {
			r.expelled[nodes[i]].members = members
		}
	}
	return err
}

// noteViolation keeps the violation that a driver has found in its requests, if there is one.
func (p *player) noteViolation(violation error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.violation = cmp.Or(violation, p.violation)
}

// checkDispensable returns an error unless a node has crashed, and is proven not to be a member.
func (p *player) checkDispensable(node string) error {
	if e := p.removal.expelled[node]; e == nil || e.members == nil {
		return errors.New(node + " may be a member")
	}
	if !p.processes[node].crashed {
		return errors.New(node + " has not crashed")
	}
	if len(p.removal.expelled) > 1 {
		return errSeveral
	}
	return p.checkUndisturbed(node)
}

func (p *player) wipe(ctx context.Context, s selected) error {
	node := s.nodes[0]
	if e := p.removal.expelled[node]; e != nil && e.wiped {
		return nil
	}
	if err := p.checkDispensable(node); err != nil {
		return err
	}
	if len(p.network.cuts) > 0 {
		return errPartitioned
	}
	p.awaitProofs()
	err := p.wipeNode(ctx, node)
	p.fail(err)
	return err
}

func (p *player) wipeNode(ctx context.Context, node string) error {
	r := &p.removal
	if err := r.driver.Wipe(ctx, node); err != nil {
		return err
	}
	e := r.expelled[node]
	if e.reverted {
		p.scene.Cluster.(cluster.DiskCopier).ExpectExit(node, "")
	}
	e.wiped, e.reverted = true, false
	delete(r.copies, node)
	return nil
}

// startExpelled precedes the start of some nodes, and creates those again that were wiped. A node may join the cluster
// by itself, so its removal is no longer certain then.
func (p *player) startExpelled(ctx context.Context, nodes []string) error {
	for _, node := range nodes {
		e := p.removal.expelled[node]
		if e == nil {
			continue
		}
		if e.wiped {
			if err := p.startEmpty(ctx, node); err != nil {
				return err
			}
			e.wiped, e.isNew = false, true
		}
		e.members = nil
	}
	return nil
}

func (p *player) startEmpty(ctx context.Context, node string) error {
	switch {
	case len(p.network.cuts) > 0:
		return errPartitioned
	case slices.Contains(nemesis.IDs(p.scene.Cluster), node): // a readmission has got that far
		return nil
	}
	if err := p.checkPresent(nil); err != nil {
		return err
	}
	p.awaitProofs()
	p.removal.expelled[node].members = nil
	err := p.removal.driver.StartEmpty(ctx, node)
	p.fail(err)
	return err
}

// awaitNewNodes precedes each step that changes the cluster. A new node may rightly exit if it cannot reach its peers
// while it joins, so it must have responded first, unless the step crashes only that node.
func (p *player) awaitNewNodes(ctx context.Context, s selected) error {
	for _, node := range p.removal.nodes() {
		crashesIt := slices.Contains(script.Crashes, s.Form) && slices.Equal(s.nodes, []string{node})
		if p.removal.expelled[node].isNew && !p.isHalted(node) && !crashesIt {
			if err := p.scene.AwaitResponse(ctx, node); err != nil {
				return fmt.Errorf("%s is not responding yet: %w", node, err)
			}
		}
	}
	return nil
}

func (p *player) copyFiles(ctx context.Context, s selected) error {
	node := s.nodes[0]
	if !p.processes[node].crashed || p.removal.has(node) {
		return errors.New(node + " must be a member that has crashed")
	}
	saved, err := primitive.CopyDisk(ctx, p.scene.Cluster.(cluster.DiskCopier), node)
	p.removal.copies[node] = saved
	return err
}

func (p *player) revertFiles(ctx context.Context, s selected) error {
	node, r := s.nodes[0], &p.removal
	saved := r.copies[node]
	if saved == nil {
		return errors.New("there is no copy of " + node)
	}
	if err := p.checkDispensable(node); err != nil {
		return err
	}
	delete(r.copies, node)
	r.expelled[node].reverted = true
	a := p.begin(OldCopy, node)
	r.actions = append(r.actions, a)
	evidence := nemesis.Outcome{Members: r.expelled[node].members}
	var err error
	if evidence.Processes, err = p.By.InState(ctx, s.nodes, "dead"); err == nil {
		evidence.Damage, err = saved.PutBack(ctx)
	}
	r.damage = evidence.Damage
	p.prove(a, evidence, err)
	p.scene.Cluster.(cluster.DiskCopier).ExpectExit(node, cluster.AnyExit)
	return err
}

// noteReaction records how a node has reacted to its reverted files.
func (p *player) noteReaction(ctx context.Context, node string) {
	r := &p.removal
	if r.damage == nil || r.damage.Came != "" || p.processes[node].crashed {
		return
	}
	r.damage = new(*r.damage) // the event of the injection has the old one
	r.damage.Came = "the node is running"
	if state, err := p.By.Process(ctx, node); err == nil && state.State == "dead" {
		r.damage.Came = "the node exited: " + cluster.SummarizeOutput(p.scene.Cluster.(cluster.DiskCopier).ExitLine(node))
	}
}

func (p *player) readmit(ctx context.Context, _ selected) error {
	if len(p.removal.expelled) == 0 {
		return nil
	}
	if len(p.network.cuts) > 0 {
		return errPartitioned
	}
	if err := cmp.Or(p.checkPresent(nil), p.checkUndisturbed(p.removal.nodes()...)); err != nil {
		return err
	}
	p.awaitProofs()
	p.disturb()
	defer p.disturb()
	return p.restoreExpelled(ctx)
}

// restoreExpelled makes the expelled nodes running voters again. If that fails, it can be called again.
func (p *player) restoreExpelled(ctx context.Context) error {
	r := &p.removal
	nodes, begun := r.nodes(), p.now()
	for _, node := range nodes {
		if err := p.prepareReturn(ctx, node); err != nil {
			return fmt.Errorf("prepare the return of %s: %w", node, err)
		}
	}
	r.restored = r.driver.Heal(ctx)
	p.noteViolation(r.driver.Violation())
	if r.restored.Result != nemesis.ResultHealed {
		return errors.New(r.restored.Reason)
	}
	for _, node := range nodes {
		process := p.processes[node]
		r.actions = append(r.actions, process.kills...)
		process.crashed, process.down, process.kills, process.unstarted = false, nil, nil, nil
		process.resumed.Store(int64(p.now()))
	}
	for _, a := range r.actions {
		node := a.Install.Targets[0]
		a.Heal.Start = cmp.Or(a.Heal.Start, begun)
		p.undo(a, func() nemesis.Outcome {
			return nemesis.Outcome{Result: nemesis.ResultHealed, Members: r.restored.Members,
				Processes: map[string]cluster.ProcessState{node: r.restored.Processes[node]}}
		})
	}
	r.actions = nil
	clear(r.expelled)
	p.noteReturn(nodes...)
	return nil
}

// prepareReturn wipes a node that has an older copy of its files, and restarts a crashed one that keeps its data.
func (p *player) prepareReturn(ctx context.Context, node string) error {
	e := p.removal.expelled[node]
	e.members = nil
	if e.reverted {
		p.noteReaction(ctx, node)
		return p.wipeNode(ctx, node)
	}
	if p.processes[node].crashed && !e.wiped && !reconfig.StopsWhenRemoved(p.scene.Cluster) {
		return p.By.Revive(ctx, node)
	}
	return nil
}

// healRemoval readmits the expelled nodes if all else is healed, and adds the driver's evidence to the outcome. It
// checks the members even if no node is expelled any more, because later steps may have made them wrong.
func (p *player) healRemoval(ctx context.Context, o nemesis.Outcome) nemesis.Outcome {
	r := &p.removal
	if o.Result == nemesis.ResultHealed && r.used {
		ctx, cancel := p.By.Healing(ctx)
		defer cancel()
		err := p.restoreExpelled(ctx)
		if o = o.Unless(err); err != nil {
			o.Combination.Unrestored = true
			o.Combination.Voters = slices.DeleteFunc(slices.Clone(p.nodes), r.has)
		}
	}
	for node, state := range r.restored.Processes {
		if _, seen := o.Processes[node]; !seen {
			o.Processes[node] = state
		}
	}
	if o.Result == nemesis.ResultHealed {
		o.Members = cmp.Or(o.Members, r.restored.Members)
	}
	o.Membership = cmp.Or(o.Membership, r.restored.Membership)
	o.DroppedChanges = r.restored.DroppedChanges
	o.Damage = r.damage
	return o
}
