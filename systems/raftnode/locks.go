package raftnode

import (
	"context"
	"errors"
	"time"

	"coup/history"
	"coup/raftnode/api"
	"coup/raftnode/client"
	"coup/workload"
)

// lockTTL is the time after which the lock of a silent holder expires.
const lockTTL = 2 * time.Second

// locks implements a lock as a list to which each client appends an item that is tied to its session. The owner of the
// first item holds the lock, and the item's index is the fencing token.
type locks struct {
	nodes Nodes
	held  map[history.Value]Session // by token
	ended map[history.Value]bool    // tokens whose session a node has confirmed as closed
}

var errHeld = errors.New("held: another client has the lock")

func (l *locks) Do(ctx context.Context, op workload.Op) history.Event {
	if op.F == history.Release {
		session := l.held[op.Value]
		if session == nil {
			return Complete(op, client.Result{}, impossible(op))
		}
		err := session.Close(ctx, op.Node)
		if err == nil {
			delete(l.held, op.Value)
			l.ended[op.Value] = true
		}
		return Complete(op, client.Result{Node: op.Node}, err)
	}
	session, err := l.nodes.Open(ctx, op.Node, lockTTL)
	if err != nil {
		return Complete(op, client.Result{}, unopened(op.Node, err))
	}
	item, err := session.Enlist(ctx, op.Node, op.Key, "")
	if err != nil {
		return Complete(op, client.Result{}, err)
	}
	token := history.Int(item.Revision)
	holder, err := l.queue(ctx, op, token)
	if l.ended[holder] { // record the token a second time, so that the checker reports it
		done := Complete(op, item, nil)
		done.Value, done.Revision, done.Error = holder, 0, "the lock is still held in a session that has ended"
		return done
	}
	if err == nil && holder != token {
		err = errHeld
	}
	if err != nil {
		// The client did not get the lock, but could still get it while its session lasts, so close the session.
		left := session.Close(ctx, op.Node)
		done := Complete(op, client.Result{}, err)
		if done.Type = history.Fail; left != nil {
			done.Type = history.Info
		}
		return done
	}
	l.held[token] = session
	done := Complete(op, item, nil)
	done.Value, done.Revision = token, 0
	return done
}

// listening is implemented by Nodes that can wait for a list to change.
type listening interface {
	Watch(ctx context.Context, node, list string, after uint64) (api.List, error)
}

// queue waits until token holds the lock, but stops early enough to leave time for giving up its place in the queue. It
// returns the holder's token.
func (l *locks) queue(ctx context.Context, op workload.Op, token history.Int) (holder history.Int, err error) {
	nodes, canListen := l.nodes.(listening)
	waits := lockTTL * 3 / 4
	if until, ends := ctx.Deadline(); ends {
		waits = min(waits, time.Until(until)*3/4)
	}
	waiting, cancel := context.WithTimeout(ctx, waits)
	defer cancel()
	for {
		list, err := l.nodes.List(ctx, op.Node, op.Key)
		if err != nil || len(list.Items) == 0 {
			return 0, err
		}
		if holder = history.Int(list.Items[0].Index); holder == token || l.ended[holder] || !canListen {
			return holder, nil
		}
		if _, err = nodes.Watch(waiting, op.Node, op.Key, list.Changed); waiting.Err() != nil {
			return holder, nil
		} else if err != nil {
			return holder, err
		}
	}
}
