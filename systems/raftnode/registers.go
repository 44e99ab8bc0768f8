package raftnode

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"coup/history"
	"coup/raftnode/api"
	"coup/raftnode/client"
	"coup/systems"
	"coup/workload"
)

// registers performs register operations through raftnode's Go client.
type registers struct{ nodes Nodes }

// newClient returns a register client that reaches the nodes through c. Any number of clients may share c.
func newClient(c *client.Client) workload.Client { return registers{realNodes{c}} }

// DeclaredOperations implements systems.Declarer.
func (System) DeclaredOperations() []string {
	return []string{string(history.Delete), workload.LargeValues}
}

// unwritten is recorded when a read returns a value that no client wrote; see systems.Number.
const unwritten = history.Int(-1)

func (r registers) Do(ctx context.Context, op workload.Op) history.Event {
	result, err := r.execute(ctx, op)
	return Complete(op, result, err)
}

// Complete returns the completion event of op, without Index and Time, given the result of its request. A failed read
// is always Fail. A failed change is Info unless the error guarantees that it had no effect.
func Complete(op workload.Op, result client.Result, err error) history.Event {
	done := history.Event{Process: op.Process, F: op.F, Key: op.Key, Value: op.Value, Node: op.Node}
	if err == nil {
		done.Type, done.Node, done.Revision, done.Term = history.OK, result.Node, result.Revision, result.Term
		if op.F == history.Read {
			done.StoreRevision = result.Index
		} else if !result.Repeated { // a repeated response carries the revision of the original one
			done.StoreRevision = result.Revision
		}
		done.Lease = op.F == history.Read && result.Lease
		if op.F == history.Read && result.Found {
			if done.Value = systems.Number(result.Value); done.Value == history.Value(unwritten) {
				done.Error = fmt.Sprintf("read %.80q", result.Value)
			}
		}
		return done
	}
	done.Type = history.Info
	refused, is := errors.AsType[*client.Error](err)
	if !is {
		done.Error = err.Error()
		return done
	}
	done.Revision, done.Term = refused.Revision, refused.Term
	done.Error = string(refused.Type) + ": " + refused.Message
	if refused.Definite || op.F == history.Read {
		done.Type = history.Fail
	}
	if op.F == history.Delete && refused.Type == api.KeyNotFound { // the key is absent, as the delete requires
		done.Type, done.Node, done.Revision, done.Error = history.OK, refused.Node, 0, ""
	}
	// A cas on an absent key is also a mismatch.
	if op.F == history.CAS && (refused.Type == api.CASMismatch || refused.Type == api.KeyNotFound) {
		done.Node, done.Error, done.Held = refused.Node, history.ErrorMismatch+": "+refused.Message, heldValue(refused)
	}
	return done
}

// heldValue returns the value that the key held according to the node that refused a cas, or nil if the error omits it.
func heldValue(refused *client.Error) history.Value {
	switch {
	case refused.Type == api.KeyNotFound:
		return history.Absent{}
	case refused.Value == nil:
		return nil
	}
	return systems.Number(*refused.Value)
}

func (r registers) execute(ctx context.Context, op workload.Op) (client.Result, error) {
	expected, written := systems.Strings(op)
	switch op.F {
	case history.Read:
		switch {
		case op.Lease:
			return r.nodes.LeaseRead(ctx, op.Node, op.Key)
		case op.FollowerRead:
			return r.nodes.FollowerRead(ctx, op.Node, op.Key)
		}
		return r.nodes.Read(ctx, op.Node, op.Key)
	case history.Write:
		return r.nodes.Write(ctx, op.Node, op.Key, written)
	case history.CAS:
		return r.nodes.CAS(ctx, op.Node, op.Key, expected, written)
	case history.Delete:
		if nodes, ok := r.nodes.(realNodes); ok { // simulated nodes get no deletes
			return nodes.Delete(ctx, op.Node, op.Key)
		}
	}
	return client.Result{}, impossible(op)
}

func text(v int64) string { return strconv.FormatInt(v, 10) }

func impossible(op workload.Op) error {
	return fmt.Errorf("unsupported operation %s with value %v", op.F, op.Value)
}
