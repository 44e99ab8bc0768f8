package raftnode

import (
	"context"

	"coup/history"
	"coup/raftnode/api"
	"coup/raftnode/client"
	"coup/workload"
)

// ephemeral writes keys that are deleted when their session ends, using one session per key. Each write keeps the
// session alive.
type ephemeral struct {
	registers
	key     string
	session Session // the session that owns key
}

func (e *ephemeral) Do(ctx context.Context, op workload.Op) history.Event {
	switch op.F {
	case history.Write:
		return e.put(ctx, op)
	case history.Release:
		if e.session == nil || e.key != op.Key {
			return Complete(op, client.Result{}, impossible(op))
		}
		return Complete(op, client.Result{Node: op.Node}, e.session.Close(ctx, op.Node))
	}
	return e.registers.Do(ctx, op)
}

func (e *ephemeral) put(ctx context.Context, op workload.Op) history.Event {
	if e.session == nil || e.key != op.Key {
		session, err := e.nodes.Open(ctx, op.Node, lockTTL)
		if err != nil {
			return Complete(op, client.Result{}, unopened(op.Node, err))
		}
		e.key, e.session = op.Key, session
	}
	value := text(int64(op.Value.(history.Int)))
	response, err := e.session.Transact(ctx, op.Node, api.TransactionRequest{
		Then: []api.Operation{{Put: &op.Key, Value: &value, LivesWith: e.session.ID()}},
	})
	return Complete(op,
		client.Result{Revision: response.Revision, Term: response.Term, Node: string(response.Node)}, err)
}
