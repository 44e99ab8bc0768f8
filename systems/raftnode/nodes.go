package raftnode

import (
	"context"
	"time"

	"coup/history"
	"coup/raftnode/api"
	"coup/raftnode/client"
	"coup/systems"
	"coup/workload"
)

// Nodes is the interface through which workload clients send requests. Its methods are those of *client.Client, which
// reaches real nodes. The simulator has its own implementation, so the same clients work with simulated nodes.
type Nodes interface {
	Read(ctx context.Context, node, key string) (client.Result, error)
	LeaseRead(ctx context.Context, node, key string) (client.Result, error)
	FollowerRead(ctx context.Context, node, key string) (client.Result, error)
	Write(ctx context.Context, node, key, value string) (client.Result, error)
	CAS(ctx context.Context, node, key, expect, value string) (client.Result, error)
	Keys(ctx context.Context, node string, r client.Range, limit int) (api.KeyList, error)
	FollowerKeys(ctx context.Context, node string, r client.Range, limit int) (api.KeyList, error)
	MoreKeys(ctx context.Context, node string, before api.KeyList, limit int) (api.KeyList, error)
	Changes(ctx context.Context, node string, r client.Range, after uint64) (api.Changes, error)
	Transact(ctx context.Context, node string, t api.TransactionRequest) (api.TransactionAnswer, error)
	List(ctx context.Context, node, list string) (api.List, error)
	Open(ctx context.Context, node string, ttl time.Duration) (Session, error)
}

// A Session is a client session. *client.Session implements it.
type Session interface {
	Enlist(ctx context.Context, node, list, value string) (client.Result, error)
	Transact(ctx context.Context, node string, t api.TransactionRequest) (api.TransactionAnswer, error)
	Close(ctx context.Context, node string) error
	ID() uint64
}

// realNodes implements Nodes for real nodes.
type realNodes struct{ *client.Client }

func (r realNodes) Open(ctx context.Context, node string, ttl time.Duration) (Session, error) {
	session, err := r.OpenSession(ctx, node, ttl)
	if err != nil {
		return nil, err
	}
	return session, nil
}

// Changes implements Nodes. It uses systems.Await to detect missed notifications.
func (r realNodes) Changes(ctx context.Context, node string, over client.Range, after uint64) (api.Changes, error) {
	return systems.Await(ctx, node, func(ctx context.Context) (api.Changes, error) {
		return r.Client.Changes(ctx, node, over, after)
	})
}

// Watch implements listening. It uses systems.Await to detect missed notifications.
func (r realNodes) Watch(ctx context.Context, node, list string, after uint64) (api.List, error) {
	return systems.Await(ctx, node, func(ctx context.Context) (api.List, error) {
		return r.Client.Watch(ctx, node, list, after)
	})
}

// clients holds the client constructors, keyed by a workload's model or, if the workload has its own client, by its
// name.
var clients = map[string]func(Nodes) workload.Client{
	"register": func(nodes Nodes) workload.Client { return registers{nodes} },
	workload.Documents: func(nodes Nodes) workload.Client {
		return &documents{registers: registers{nodes}, copies: make(map[string]document)}
	},
	"set": func(nodes Nodes) workload.Client { return lists{nodes} },
	"log": func(nodes Nodes) workload.Client { return lists{nodes} },
	"lock": func(nodes Nodes) workload.Client {
		return &locks{nodes: nodes, held: map[history.Value]Session{}, ended: map[history.Value]bool{}}
	},
	"watch":        func(nodes Nodes) workload.Client { return watcher{registers{nodes}} },
	"ephemeral":    func(nodes Nodes) workload.Client { return &ephemeral{registers: registers{nodes}} },
	"transactions": func(nodes Nodes) workload.Client { return transactions{nodes} },
	"bank":         func(nodes Nodes) workload.Client { return transactions{nodes} },
}

// WorkloadClient returns the client for one process of the named workload. An empty name means the default workload.
func WorkloadClient(name string, nodes Nodes) workload.Client {
	if own := clients[name]; own != nil && !workload.IsUserDefined(name) {
		return own(nodes)
	}
	kind, err := workload.Find(name)
	if err != nil {
		panic(err) // the name has already been validated
	}
	return clients[kind.Model()](nodes)
}
