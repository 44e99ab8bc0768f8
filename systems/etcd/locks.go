package etcd

import (
	"context"
	"errors"
	"strconv"

	"coup/history"
	"coup/systems"
	"coup/workload"
)

// lockTTL is the time in seconds after which the lock of a silent holder expires. etcd does not grant shorter leases.
const lockTTL = 2

// locks implements a lock as a key that is attached to the holder's lease. The key's creation revision is the fencing
// token.
type locks struct {
	*connection
	leases map[history.Value]number // by token
}

var errHeld = errors.New("held: another client has the lock")

func (l *locks) do(ctx context.Context, url string, op workload.Op, done *history.Event) error {
	if op.F == history.Release {
		err := l.revoke(ctx, url, l.leases[op.Value])
		if err == nil {
			delete(l.leases, op.Value)
		}
		return err
	}
	var granted struct {
		ID number `json:"ID"`
	}
	if err := l.post(ctx, url, "/v3/lease/grant", object{"TTL": strconv.Itoa(lockTTL)}, &granted); err != nil {
		return systems.Failed(err)
	}
	key := []byte(op.Key)
	var reply txnAnswer
	err := l.post(ctx, url, "/v3/kv/txn", object{
		"compare": []object{{"key": key, "target": "CREATE", "result": "EQUAL", "create_revision": "0"}},
		"success": []object{{"request_put": object{"key": key, "lease": granted.ID}}},
	}, &reply)
	if err == nil && !reply.Succeeded {
		_ = l.revoke(ctx, url, granted.ID) // if this fails, the lease expires
		return systems.Failed(errHeld)
	}
	if err == nil {
		token := history.Int(reply.Header.Revision)
		done.Value, done.StoreRevision = token, uint64(token)
		l.leases[token] = granted.ID
	}
	return err
}

func (l *locks) revoke(ctx context.Context, url string, lease number) error {
	return l.post(ctx, url, "/v3/lease/revoke", object{"ID": lease}, &struct{}{})
}
