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

// registers asks for operations on registers through the node's Go client.
type registers struct{ nodes Nodes }

// NewClient makes a client that reaches nodes through c, which any number of clients may share.
func NewClient(c *client.Client) workload.Client { return registers{real{c}} }

// DeclaredOperations implements systems.Declarer.
func (System) DeclaredOperations() []string {
	return []string{string(history.Delete), workload.LargeValues}
}

// unwritten is recorded where a node answers a read with what no client ever wrote; see systems.Number.
const unwritten = history.Int(-1)

func (r registers) Do(ctx context.Context, op workload.Op) history.Event {
	result, err := r.ask(ctx, op)
	return Complete(op, result, err)
}

// Complete is the completion of op, without Index and Time, given what the node's client came to. A
// read that failed did nothing, whatever the reason; a change whose client cannot promise that it did
// nothing is Info.
func Complete(op workload.Op, result client.Result, err error) history.Event {
	done := history.Event{Process: op.Process, F: op.F, Key: op.Key, Value: op.Value, Node: op.Node}
	if err == nil {
		done.Type, done.Node, done.Revision, done.Term = history.OK, result.Node, result.Revision, result.Term
		if op.F == history.Read {
			done.StoreRevision = result.Index
		} else if !result.Repeated { // else it is what was answered then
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
	// An absent key, too, does not hold what was expected.
	if op.F == history.CAS && (refused.Type == api.CASMismatch || refused.Type == api.KeyNotFound) {
		done.Node, done.Error, done.Held = refused.Node, history.ErrorMismatch+": "+refused.Message, instead(refused)
	}
	return done
}

// instead is what the key held, by the word of the node that refused a cas; nil where it does not say.
func instead(refused *client.Error) history.Value {
	switch {
	case refused.Type == api.KeyNotFound:
		return history.Absent{}
	case refused.Value == nil:
		return nil
	}
	return systems.Number(*refused.Value)
}

func (r registers) ask(ctx context.Context, op workload.Op) (client.Result, error) {
	expected, written := systems.Strings(op)
	switch op.F {
	case history.Read:
		switch {
		case op.Lease:
			return r.nodes.LeaseRead(ctx, op.Node, op.Key)
		case op.Here:
			return r.nodes.FollowerRead(ctx, op.Node, op.Key)
		}
		return r.nodes.Read(ctx, op.Node, op.Key)
	case history.Write:
		return r.nodes.Write(ctx, op.Node, op.Key, written)
	case history.CAS:
		return r.nodes.CAS(ctx, op.Node, op.Key, expected, written)
	case history.Delete:
		if nodes, ok := r.nodes.(real); ok { // simulated nodes get no deletes
			return nodes.Delete(ctx, op.Node, op.Key)
		}
	}
	return client.Result{}, impossible(op)
}

func text(v int64) string { return strconv.FormatInt(v, 10) }

func impossible(op workload.Op) error {
	return fmt.Errorf("no operation %s with value %v", op.F, op.Value)
}
