package raftnode

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/reconfig"
	"coup/raftnode/api"
	"coup/raftnode/client"
	"coup/raftnode/raft"
	"coup/raftnode/raft/confchange"
	"coup/systems"
)

var _ cluster.Administered = System{}

// AddedFirst implements cluster.Administered.
func (System) AddedFirst() bool { return false }

// Farewell implements cluster.Administered. A removed node keeps running.
func (System) Farewell() string { return "" }

// Administer implements cluster.Administered.
func (System) Administer(nodes []cluster.Node) cluster.Administrator {
	a := administrator{nodes}
	return (&systems.Membership{
		List: a.list, LinearizableList: true, Defers: true,
		Add: a.change(confchange.Add), AddLearner: a.change(confchange.AddLearner),
		Promote: a.change(confchange.Promote), Remove: a.change(confchange.Remove), Replace: a.replace,
		Demote: a.change(confchange.Demote), Transfer: a.transfer, Move: a.change(confchange.Move),
	}).Administer(nodes)
}

// administrator sends membership requests, and follows redirects among its nodes.
type administrator struct{ nodes []cluster.Node }

func (a administrator) connect() (*client.Client, error) {
	urls := map[string]string{}
	for _, n := range a.nodes {
		if n.ClientURL != "" {
			urls[n.ID] = n.ClientURL
		}
	}
	return client.New(urls, client.Options{Timeout: -1, DialTimeout: time.Second, ForceChanges: true})
}

// list returns only final configurations, because the leader's latest one may still be rolled back, and a
// pending promotion means that an acknowledged change has not finished.
func (a administrator) list(ctx context.Context, at cluster.Node) (voters, learners []string, err error) {
	c, err := a.connect()
	if err != nil {
		return nil, nil, err
	}
	defer c.Close()
	now, err := c.Members(ctx, at.ID)
	if err != nil {
		return nil, nil, classify(err)
	}
	if !now.Committed || now.Joint() || len(now.LearnersNext)+len(now.Promote) > 0 {
		return nil, nil, systems.Failed(errors.New("a membership change is in progress"))
	}
	for _, id := range now.Voters {
		voters = append(voters, string(id))
	}
	for _, id := range now.Learners {
		learners = append(learners, string(id))
	}
	return voters, learners, nil
}

func (a administrator) change(op confchange.Op) func(ctx context.Context, at, member cluster.Node) error {
	return func(ctx context.Context, at, member cluster.Node) error {
		return a.send(ctx, at, changesOf(op, member))
	}
}

func (a administrator) replace(ctx context.Context, at cluster.Node, add, remove []cluster.Node) error {
	return a.send(ctx, at, slices.Concat(changesOf(confchange.Add, add...), changesOf(confchange.Remove, remove...)))
}

func (a administrator) transfer(ctx context.Context, at, member cluster.Node) error {
	c, err := a.connect()
	if err != nil {
		return systems.Failed(err)
	}
	defer c.Close()
	_, err = c.Transfer(ctx, at.ID, member.ID)
	return classify(err)
}

func changesOf(op confchange.Op, members ...cluster.Node) (changes []confchange.Change) {
	for _, member := range members {
		change := confchange.Change{Op: op, Node: raft.NodeID(member.ID)}
		if op == confchange.Add || op == confchange.AddLearner || op == confchange.Move {
			change.Address = member.Address
		}
		changes = append(changes, change)
	}
	return changes
}

// send sends the changes in one request.
func (a administrator) send(ctx context.Context, at cluster.Node, changes []confchange.Change) error {
	c, err := a.connect()
	if err != nil {
		return systems.Failed(err)
	}
	defer c.Close()
	_, err = c.Change(ctx, at.ID, changes...)
	return classify(err)
}

var _ reconfig.JoinWaiter = System{}

// AwaitJoinable implements reconfig.JoinWaiter. A node with an empty disk first confirms that it is not a member. If it
// were added before then, it would take itself for a member that has lost its data, and stay silent.
func (System) AwaitJoinable(ctx context.Context, node cluster.Node) error {
	c, err := administrator{[]cluster.Node{node}}.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	id := node.ID
	return nemesis.Eventually(ctx, 20*time.Millisecond, func() error {
		s, err := c.Status(ctx, id)
		if err != nil {
			return err
		}
		switch s.Phase {
		case api.PhaseBlank, api.PhaseFounded, api.PhaseJoining, "":
			return fmt.Errorf("%s is still %s", id, s.Phase)
		}
		return nil
	})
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
