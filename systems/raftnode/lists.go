package raftnode

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"coup/history"
	"coup/raftnode/api"
	"coup/raftnode/client"
	"coup/systems"
	"coup/workload"
)

// lists implements sets and logs. Each element is a key under the object's prefix, and the elements are ordered by
// revision.
type lists struct{ nodes Nodes }

// maxElements is the limit on the elements in one read. Objects never grow that large.
const maxElements = 1000

func (l lists) Do(ctx context.Context, op workload.Op) history.Event {
	if element, adds := op.Value.(history.Int); adds {
		result, err := l.nodes.Write(ctx, op.Node, op.Key+"/"+text(int64(element)), "")
		return Complete(op, result, err)
	}
	list := l.nodes.Keys
	if op.FollowerRead {
		list = l.nodes.FollowerKeys
	}
	found, err := list(ctx, op.Node, client.Range{Prefix: op.Key + "/"}, maxElements)
	done := Complete(op, client.Result{Node: string(found.Node), Term: found.Term, Index: found.Index}, err)
	if err == nil {
		done.Value = elements(found)
	}
	return done
}

// elements returns an object's elements in revision order.
func elements(found api.KeyList) history.List {
	slices.SortFunc(found.Keys, func(a, b api.KeyValue) int { return cmp.Compare(a.Revision, b.Revision) })
	var all []history.Value
	for _, k := range found.Keys {
		_, name, _ := strings.Cut(k.Key, "/")
		all = append(all, systems.Number(name))
	}
	return history.ListOf(all...)
}

// A watcher is a register client that also watches keys on individual nodes.
type watcher struct{ registers }

func (w watcher) Do(ctx context.Context, op workload.Op) history.Event {
	if op.F != history.Watch {
		return w.registers.Do(ctx, op)
	}
	from, resumes := op.Value.(history.Int)
	if !resumes { // a new watch starts at the current revision
		now, err := w.nodes.Keys(ctx, op.Node, client.Range{From: op.Key, To: op.Key + "\x00"}, 1)
		return completeWatch(op, client.Result{Node: string(now.Node), Term: now.Term, Revision: now.Revision}, nil, err)
	}
	// Watch all keys. The request then returns quickly, and also shows when this key has not changed.
	found, err := w.changes(ctx, op.Node, uint64(from)-1)
	var changes []history.Value
	for _, c := range found.Changes {
		if c.Key == op.Key {
			changes = append(changes, history.ListOf(history.Int(c.Revision), systems.Number(c.Value)))
		}
	}
	return completeWatch(op, client.Result{Node: string(found.Node), Term: found.Term, Revision: found.Revision},
		changes, err)
}

// maxResponses is the maximum number of responses that one watch operation combines.
const maxResponses = 200

// changes returns all changes that a node knows after a log index. That may take several requests.
func (w watcher) changes(ctx context.Context, node string, after uint64) (api.Changes, error) {
	found, err := w.nodes.Changes(ctx, node, client.Range{}, after)
	for asked := 1; err == nil && found.Revision < found.Index && asked < maxResponses; asked++ {
		more, failure := w.nodes.Changes(ctx, string(found.Node), client.Range{}, found.Revision)
		if failure != nil || more.Revision <= found.Revision {
			break // keep what was delivered; the next watch resumes from there
		}
		more.Changes = append(found.Changes, more.Changes...)
		found = more
	}
	return found, err
}

// completeWatch completes a watch operation.
func completeWatch(op workload.Op, result client.Result, changes []history.Value, err error) history.Event {
	done := Complete(op, result, err)
	if err != nil {
		done.Type = history.Fail // a watch has no effect
		return done
	}
	done.Value, done.StoreRevision = history.ListOf(changes...), 0 // the node may be lagging
	return done
}
