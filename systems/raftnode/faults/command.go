package faults

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"coup/nemesis"
	"coup/raftnode/api"
	"coup/raftnode/client"
	"coup/raftnode/raft"
)

// A commandFunc sends one admin command and verifies its effect. A *refusedError means that the command has no effect,
// now or later. After any other error it may have one.
type commandFunc func(ctx context.Context, t nodeReports, lot nemesis.Rand) (nemesis.Order, error)

// nodeReports holds the status of all nodes, a connection to them, and the node chosen to receive a command.
type nodeReports struct {
	raftnodes
	operator
	statusOf map[string]api.Status
	node     string
}

// repeating fills in f so that it repeatedly sends an admin command that is safe at any time. Each is verified by the
// nodes' status before and after it. There is nothing to undo, so the fault is healed once no command is pending.
func repeating(which nodeChooser, order commandFunc, f nemesis.Fault) nemesis.Fault {
	f.Class, f.Groups, f.KeepsQuorum, f.RealNodes, f.Uses = nemesis.ClassOperator, []string{"operator"}, true,
		true, []nemesis.Ability{nemesis.ToOrder}
	f.Do = func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
		if len(nemesis.Serving(s.View, s.Cluster)) == 0 {
			return nil, nemesis.Skipped(errors.New("no majority is left to execute an admin command"))
		}
		o := adminSession{raftnodes: raftnodesOf(s.Cluster)}
		another := func(ctx context.Context) (given nemesis.Order, err error) {
			err = o.reached(ctx, func(statusOf map[string]api.Status) (string, error) { return which(statusOf, s.Rand) },
				func(t nodeReports) (err error) {
					given, err = order(ctx, t, s.Rand)
					return err
				})
			if err != nil && !errors.As(err, new(*refusedError)) {
				o.pendingUntil = time.Now().Add(pendingTime) // it may still take effect
			}
			return given, err
		}
		var done []nemesis.Order // the executed commands after the first
		var last error           // the latest failure
		r := nemesis.Compose(s.Cluster)
		r.Then(func(ctx context.Context, healed *nemesis.Outcome) error {
			healed.Orders, healed.Changes = done, len(done)
			if failed := r.Turn - len(done); failed > 0 {
				healed.Reason = fmt.Sprintf("%d of %d later admin commands were not executed; the last error: %v", failed, r.Turn, last)
			}
			if !o.settle(ctx) {
				return errors.New("an admin command is still pending")
			}
			return nil
		})
		r.Rests = nemesis.DrawRhythm(s.Rand).Ups
		r.Step = func(ctx context.Context) error { // keep going after a failure, since the next command may succeed
			ctx, cancel := context.WithTimeout(ctx, orderTime) // a snapshot takes longer as a soak's data grows
			defer cancel()
			if given, err := another(ctx); err == nil {
				done = append(done, given)
			} else {
				last = err
			}
			return nil
		}
		// Other faults may block the first command, so retry it for a while.
		ctx, cancel := context.WithTimeout(ctx, orderTime)
		defer cancel()
		var first nemesis.Order
		err := nemesis.Eventually(ctx, nemesis.ProofPause, func() (err error) {
			first, err = another(ctx)
			return err
		})
		switch {
		case err == nil:
			targets := slices.DeleteFunc([]string{first.Node, first.To}, func(id string) bool { return id == "" })
			return r, nemesis.Outcome{Result: nemesis.ResultInstalled, Targets: targets, Orders: []nemesis.Order{first}}
		case o.pendingUntil.IsZero():
			return nil, nemesis.Skipped(err)
		}
		return r, nemesis.Outcome{}.Unless(err)
	}
	return f
}

// commandTimeout is the timeout for a command whose duration does not depend on the amount of data.
const commandTimeout = 3 * time.Second

// reached queries the status of all nodes, picks a node with which, and calls do. If no node can be picked, it returns
// a *refusedError.
func (m raftnodes) reached(ctx context.Context, which func(statusOf map[string]api.Status) (string, error),
	do func(nodeReports) error) error {
	return m.with(func(nodes operator) error {
		statusOf := m.statuses(ctx, nodes)
		id, err := which(statusOf)
		if err != nil {
			return &refusedError{err}
		}
		return do(nodeReports{m, nodes, statusOf, id})
	})
}

// A nodeChooser chooses the node that receives a command.
type nodeChooser func(statusOf map[string]api.Status, lot nemesis.Rand) (string, error)

func anyNode(statusOf map[string]api.Status, lot nemesis.Rand) (string, error) {
	return one(statusOf, lot)
}
func leads(statusOf map[string]api.Status, _ nemesis.Rand) (string, error) { return leading(statusOf) }

// leading returns the self-reported leader with the highest term.
func leading(statusOf map[string]api.Status) (leader string, err error) {
	for id, s := range statusOf {
		if s.Role == raft.Leader.String() && (leader == "" || s.Term > statusOf[leader].Term) {
			leader = id
		}
	}
	if leader == "" {
		return "", nemesis.ErrNoLeader
	}
	return leader, nil
}

// refusal wraps err in a *refusedError if it guarantees that the command had no effect.
func refusal(err error) error {
	if definite(err) {
		return &refusedError{err}
	}
	return err
}

// one picks a random node among those that responded, excluding those in leave.
func one(statusOf map[string]api.Status, lot nemesis.Rand, leave ...string) (string, error) {
	var all []string
	for id := range statusOf {
		if !slices.Contains(leave, id) {
			all = append(all, id)
		}
	}
	if len(all) == 0 {
		return "", errors.New("no suitable node responds")
	}
	slices.Sort(all)
	return all[lot.IntN(len(all))], nil
}

// proveStatus waits up to nemesis.ProofTime until right accepts a node's status.
func proveStatus(ctx context.Context,
	nodes operator, id string, right func(api.Status) error) (s api.Status, err error) {
	ctx, cancel := context.WithTimeout(ctx, nemesis.ProofTime)
	defer cancel()
	return awaitStatus(ctx, nodes, id, right)
}

func takeSnapshot(ctx context.Context, t nodeReports, _ nemesis.Rand) (nemesis.Order, error) {
	return snapshotOf(ctx, t, t.statusOf[t.node], t.node)
}

func snapshotOf(ctx context.Context, nodes operator, before api.Status, id string) (nemesis.Order, error) {
	if _, err := nodes.TakeSnapshot(ctx, id); err != nil {
		return nemesis.Order{}, refusal(err)
	}
	after, err := proveStatus(ctx, nodes, id, func(s api.Status) error {
		if s.Snapshot <= before.Snapshot {
			return fmt.Errorf("%s acknowledged a snapshot, but its latest one still ends at index %d", id, s.Snapshot)
		}
		return nil
	})
	return nemesis.Order{Node: id, What: "snapshot", Before: before.Snapshot, After: after.Snapshot}, err
}

func truncateLog(ctx context.Context, t nodeReports, _ nemesis.Rand) (nemesis.Order, error) {
	before, id := t.statusOf[t.node], t.node
	fresh, err := snapshotOf(ctx, t, before, id)
	if err != nil {
		return nemesis.Order{}, err
	}
	// A node that keeps few entries has already discarded them, when it took the snapshot.
	_, err = t.Truncate(ctx, id)
	if refused, ok := errors.AsType[*client.Error](err); err != nil && (!ok || refused.Type != api.NothingToTruncate) {
		return nemesis.Order{}, refusal(err)
	}
	after, err := proveStatus(ctx, t, id, func(s api.Status) error {
		if s.First <= before.First || s.First <= fresh.After {
			return fmt.Errorf(
				"%s acknowledged a log truncation, but its log begins at %d (before: %d) with a snapshot up to %d",
				id, s.First, before.First, fresh.After)
		}
		return nil
	})
	return nemesis.Order{Node: id, What: "first", Before: before.First, After: after.First}, err
}

func handOver(ctx context.Context, t nodeReports, lot nemesis.Rand) (nemesis.Order, error) {
	before, leader := t.statusOf[t.node], t.node
	var others []string
	for _, id := range nemesis.IDs(t.Cluster) {
		if !before.Configuration.IsVoter(raft.NodeID(id)) {
			others = append(others, id)
		}
	}
	to, err := one(t.statusOf, lot, append(others, leader)...)
	if err != nil {
		return nemesis.Order{}, &refusedError{err}
	}
	if _, err := t.Transfer(ctx, leader, to); err != nil {
		return nemesis.Order{}, refusal(err)
	}
	return led(ctx, t, nemesis.Order{Node: leader, To: to, What: "term", Before: before.Term}, to)
}

// led verifies that the node by has been leader in a term after order.Before.
func led(ctx context.Context, nodes operator, order nemesis.Order, by string) (nemesis.Order, error) {
	s, err := proveStatus(ctx, nodes, by, func(s api.Status) error {
		if !slices.ContainsFunc(s.Reigns, func(r api.Leadership) bool { return r.Term > order.Before }) {
			return fmt.Errorf("%s has not led any term after %d", by, order.Before)
		}
		return nil
	})
	for _, r := range s.Reigns {
		order.After = r.Term
	}
	return order, err
}

func giveUp(ctx context.Context, t nodeReports, _ nemesis.Rand) (nemesis.Order, error) {
	leader, term := t.node, t.statusOf[t.node].Term
	if _, err := t.StepDown(ctx, leader); err != nil {
		return nemesis.Order{}, refusal(err)
	}
	if _, err := proveStatus(ctx, t, leader, func(s api.Status) error {
		if !slices.Contains(s.Reigns, api.Leadership{Term: term, Over: true}) {
			return fmt.Errorf("%s acknowledged stepping down, but does not report the end of its leadership in term %d", leader, term)
		}
		return nil
	}); err != nil {
		return nemesis.Order{}, err
	}
	order := nemesis.Order{Node: leader, What: "term", Before: term}
	ctx, cancel := context.WithTimeout(ctx, nemesis.ProofTime)
	defer cancel()
	err := nemesis.Eventually(ctx, operatorPause, func() error {
		for _, s := range t.statuses(ctx, t) {
			for _, r := range s.Reigns {
				if r.Term > term {
					order.After = r.Term
					return nil
				}
			}
		}
		return fmt.Errorf("no node reports that it has led a term after %d", term)
	})
	return order, err
}
