package faults

import (
	"context"
	"slices"
	"sync"

	"coup/history/membership"
	"coup/nemesis"
	"coup/nemesis/reconfig"
	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
)

// This file chooses and sends the commands of joint-reconfig.

// An adminCommand is one admin client's membership command.
type adminCommand struct {
	node    string // the node to send it to first
	alone   bool   // do not follow redirects to other nodes
	changes []confchange.Change
	client  int // as in membership.Request
}

// requestOps holds the driver's name for each change.
var requestOps = map[confchange.Op]membership.Op{confchange.Add: membership.Add, confchange.Promote: membership.Promote,
	confchange.Demote: membership.Demote, confchange.Remove: membership.Remove}

func (c adminCommand) request() reconfig.Request {
	q := reconfig.Request{Client: c.client, Node: c.node, Alone: c.alone, Changes: map[string]membership.Op{}}
	for _, change := range c.changes {
		q.Changes[string(change.Node)] = requestOps[change.Op]
	}
	return q
}

// sendAll sends all commands concurrently. They may outlast the step. over is closed when all have finished, and
// responses waits for that and records the results once.
func (r *reconfigurer) sendAll(ctx context.Context, commands ...adminCommand) (over <-chan struct{}, responses func()) {
	ctx = context.WithoutCancel(ctx)
	results, ended := make([]membership.Result, len(commands)), make(chan struct{})
	var clients sync.WaitGroup
	for i, c := range commands {
		clients.Go(func() { results[i] = r.held.Send(ctx, c.request()) })
	}
	go func() {
		clients.Wait()
		close(ended)
	}()
	return ended, sync.OnceFunc(func() {
		<-ended
		for i, c := range commands {
			r.recordResult(c, results[i])
		}
	})
}

func (r *reconfigurer) recordResult(c adminCommand, result membership.Result) {
	r.lineage.add(c.changes, result)
	r.tally.Orders++
	switch result {
	case membership.OK:
		r.tally.Done++
	case membership.Refused:
		r.tally.Refused++
	default:
		r.tally.Uncertain++
	}
}

func changesOf(op confchange.Op, nodes ...string) (all []confchange.Change) {
	for _, id := range nodes {
		all = append(all, confchange.Change{Op: op, Node: raft.NodeID(id)})
	}
	return all
}

// changes lists the commands that fit the current configuration. Unless any is set, it lists only those that change the
// voters.
func (r *reconfigurer) changes(any bool) (all [][]confchange.Change) {
	one := func(op confchange.Op, id string) { all = append(all, changesOf(op, id)) }
	var in, out []string
	for _, id := range r.movable {
		switch node := raft.NodeID(id); {
		case slices.Contains(r.now.Voters, node):
			in = append(in, id)
			one(confchange.Remove, id)
			one(confchange.Demote, id)
		case r.now.Contains(node):
			one(confchange.Promote, id)
			if any {
				one(confchange.Remove, id)
			}
		default:
			out = append(out, id)
			one(confchange.Add, id)
		}
	}
	for _, a := range in {
		for _, b := range out {
			all = append(all, append(changesOf(confchange.Remove, a), changesOf(confchange.Add, b)...))
		}
	}
	return all
}

// inverse returns changes that undo or conflict with the given ones.
func inverse(changes []confchange.Change) (all []confchange.Change) {
	for _, c := range changes {
		switch c.Op {
		case confchange.Add, confchange.Promote, confchange.Demote:
			all = append(all, confchange.Change{Op: confchange.Remove, Node: c.Node})
		default:
			all = append(all, confchange.Change{Op: confchange.Add, Node: c.Node})
		}
	}
	return all
}

// chooseCommands picks two or three random commands. The first goes to the leader. The second goes to another node, and
// half of the time is the inverse of the first.
func (r *reconfigurer) chooseCommands() []adminCommand {
	leader := r.leader
	voting := r.changes(false)
	first := voting[r.rng.IntN(len(voting))]
	others := nemesis.Shuffled(nemesis.Without(nemesis.IDs(r.Cluster), leader), r.rng)
	given := []adminCommand{{node: leader, changes: first, client: 1}}
	for i := range 1 + r.rng.IntN(2) {
		any := r.changes(true)
		changes := any[r.rng.IntN(len(any))]
		if i == 0 && r.rng.IntN(2) == 0 {
			changes = inverse(first)
		}
		given = append(given, adminCommand{node: others[i], changes: changes, client: 2 + i})
	}
	return given
}
