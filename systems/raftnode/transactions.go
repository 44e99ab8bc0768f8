package raftnode

import (
	"context"

	"coup/history"
	"coup/raftnode/api"
	"coup/raftnode/client"
	"coup/workload"
)

// transactions executes transactions on lists or account balances. A read-only transaction at the leader is a single
// request. Any other reads its keys one by one, and then writes on condition that none of them has changed.
type transactions struct{ nodes Nodes }

func (c transactions) Do(ctx context.Context, op workload.Op) history.Event {
	t, err := workload.NewTransaction(op.Value)
	if err != nil {
		return Complete(op, client.Result{}, err)
	}
	var conditions []api.Condition
	if !t.Writes && !op.FollowerRead {
		return c.readOnly(ctx, op, t)
	}
	result := client.Result{Node: op.Node}
	for _, key := range t.Keys {
		read := c.nodes.Read
		if op.FollowerRead {
			read = c.nodes.FollowerRead
		}
		held, err := read(ctx, op.Node, key)
		if err != nil {
			return unchanged(Complete(op, held, err))
		}
		revision := uint64(0)
		if held.Found {
			t.Held[key], revision = held.Value, held.Revision
		}
		conditions = append(conditions, api.Condition{Key: key, Revision: &revision})
	}
	found, write := t.Do()
	if t.Writes || len(t.Keys) > 1 { // separate reads are valid only if no key has changed since
		request := api.TransactionRequest{If: conditions}
		for _, key := range t.Keys {
			if value, changes := write[key]; changes {
				request.Then = append(request.Then, api.Operation{Put: &key, Value: &value})
			}
		}
		answer, err := c.nodes.Transact(ctx, op.Node, request)
		if err == nil && !answer.Succeeded {
			err = &client.Error{Type: "conflict", Message: "a key had changed", Definite: true, Node: string(answer.Node)}
		}
		if err != nil {
			done := Complete(op, client.Result{}, err)
			if !t.Writes {
				done = unchanged(done)
			}
			return done
		}
		result = client.Result{Node: string(answer.Node), Term: answer.Term, Revision: answer.Revision}
	}
	done := Complete(op, result, nil)
	done.Value, done.Revision = found, 0 // no single revision applies to several keys
	return done
}

// readOnly reads all keys in one request.
func (c transactions) readOnly(ctx context.Context, op workload.Op, t *workload.Transaction) history.Event {
	var request api.TransactionRequest
	for _, key := range t.Keys {
		request.Then = append(request.Then, api.Operation{Get: &key})
	}
	answer, err := c.nodes.Transact(ctx, op.Node, request)
	if err != nil {
		return unchanged(Complete(op, client.Result{}, err))
	}
	for i, r := range answer.Results {
		if r.Value != nil {
			t.Held[t.Keys[i]] = *r.Value
		}
	}
	done := Complete(op, client.Result{Node: string(answer.Node), Term: answer.Term, Revision: answer.Revision}, nil)
	done.Value, _ = t.Do()
	done.Revision = 0
	return done
}

// unchanged marks a transaction as failed, for an error that occurred before it could change anything.
func unchanged(done history.Event) history.Event {
	done.Type = history.Fail
	return done
}
