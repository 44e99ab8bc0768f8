package faults

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"coup/cluster"
	"coup/raftnode/api"
	"coup/raftnode/client"
	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
	"coup/systems"
)

// This file has raftnode's membership API, through which package reconfig makes all changes.

// Administer returns an administrator that follows redirects among the nodes. A read-only peer counts as a learner.
func Administer(nodes []cluster.Node) cluster.Reconfigurer {
	a := administrator{nodes, connect}
	return (&systems.Membership{
		List: a.list, LinearizableList: true, Defers: true,
		Add: a.change(confchange.Add), AddLearner: a.change(confchange.AddLearner),
		Promote: a.change(confchange.Promote), Remove: a.change(confchange.Remove), Replace: a.replace,
		Demote: a.change(confchange.Demote), Transfer: a.transfer, Move: a.change(confchange.Move),
	}).Administer(nodes)
}

type administrator struct {
	nodes   []cluster.Node
	connect func([]cluster.Node) (operator, error) // a copy, because an abandoned request can outlast its test
}

// request calls send with a temporary connection, and classifies its error.
func (a administrator) request(send func(operator) error) error {
	nodes, err := a.connect(a.nodes)
	if err != nil {
		return systems.Failed(err)
	}
	defer nodes.Close()
	return classify(send(nodes))
}

func (a administrator) list(ctx context.Context, at cluster.Node) (voters, learners []string, err error) {
	var now api.Configuration
	err = a.request(func(nodes operator) (err error) {
		now, err = nodes.Members(ctx, at.ID)
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	if !isFinal(now) {
		return nil, nil, systems.Failed(errChanging)
	}
	return names(now.Voters), names(slices.Concat(now.Learners, now.ReadOnly)), nil
}

var errChanging = errors.New("a membership change is in progress")

// isFinal reports whether a configuration cannot be rolled back, and has no acknowledged change left to finish.
func isFinal(c api.Configuration) bool {
	return c.Committed && !c.Joint() && len(c.LearnersNext)+len(c.Promote) == 0
}

func (a administrator) change(op confchange.Op) func(ctx context.Context, at, member cluster.Node) error {
	return func(ctx context.Context, at, member cluster.Node) error {
		return a.send(ctx, at, changesFor(op, member))
	}
}

func (a administrator) replace(ctx context.Context, at cluster.Node, add, remove []cluster.Node) error {
	return a.send(ctx, at, slices.Concat(changesFor(confchange.Add, add...), changesFor(confchange.Remove, remove...)))
}

func (a administrator) transfer(ctx context.Context, at, member cluster.Node) error {
	return a.request(func(nodes operator) error {
		_, err := nodes.Transfer(ctx, at.ID, member.ID)
		return err
	})
}

func changesFor(op confchange.Op, members ...cluster.Node) (changes []confchange.Change) {
	for _, member := range members {
		change := confchange.Change{Op: op, Node: raft.NodeID(member.ID)}
		if op == confchange.Add || op == confchange.AddLearner || op == confchange.Move {
			change.Address = member.Address
		}
		if op == confchange.AddLearner && member.ReadOnly {
			change.Op = confchange.AddReadOnly
		}
		changes = append(changes, change)
	}
	return changes
}

// send sends the changes in one request.
func (a administrator) send(ctx context.Context, at cluster.Node, changes []confchange.Change) error {
	return a.request(func(nodes operator) error {
		_, err := nodes.Change(ctx, at.ID, changes...)
		return err
	})
}

// AwaitJoinable waits until a node with an empty disk has confirmed that it is not a member. If it were added before
// then, it would take itself for a member that has lost its data, and stay silent.
func AwaitJoinable(ctx context.Context, node cluster.Node) error {
	nodes, err := connect([]cluster.Node{node})
	if err != nil {
		return err
	}
	defer nodes.Close()
	_, err = awaitStatus(ctx, nodes, node.ID, func(s api.Status) error {
		switch s.Phase {
		case api.PhaseBlank, api.PhaseFounded, api.PhaseJoining, "":
			return fmt.Errorf("%s is still %s", node.ID, s.Phase)
		}
		return nil
	})
	return err
}

// ConfirmMembers waits, until ctx is done, for a final configuration that a majority of its voters has committed.
func ConfirmMembers(ctx context.Context, c cluster.Cluster) (*cluster.Members, error) {
	session := adminSession{raftnodes: raftnodesOf(c)}
	agreed, err := session.members(ctx)
	return recordOf(agreed), err
}

// classify marks the errors that guarantee that nothing changed, and shortens their text.
func classify(err error) error {
	e, ok := errors.AsType[*client.Error](err)
	if !ok {
		return err
	}
	routine := []api.ErrorType{api.ChangeInFlight, api.NotLeader, api.Superseded}
	if err = fmt.Errorf("%s: %s", e.Type, e.Message); e.Err != nil || slices.Contains(routine, e.Type) {
		err = errors.New(string(e.Type))
	}
	if e.Definite {
		return systems.Failed(err)
	}
	return err
}
