package etcd

import (
	"context"
	"errors"

	"coup/history"
	"coup/systems"
	"coup/workload"
)

// transact executes a transaction on lists or account balances. It reads all keys at one revision, and then writes on
// condition that none of them has changed.
func (c *connection) transact(ctx context.Context, url string, op workload.Op, done *history.Event) error {
	t, err := workload.NewTransaction(op.Value)
	if err != nil {
		return systems.Failed(err)
	}
	var reads, compare, puts []object
	for _, key := range t.Keys {
		reads = append(reads, object{"request_range": object{"key": []byte(key)}})
	}
	var reply txnAnswer
	if err := c.post(ctx, url, "/v3/kv/txn", object{"success": reads}, &reply); err != nil {
		return systems.Failed(err)
	}
	for i, key := range t.Keys {
		revision := number(0)
		if i < len(reply.Responses) && len(reply.Responses[i].Range.Pairs) > 0 {
			held := reply.Responses[i].Range.Pairs[0]
			t.Held[key], revision = string(held.Value), held.Revision
		}
		compare = append(compare, object{"key": []byte(key), "target": "MOD", "result": "EQUAL", "mod_revision": revision})
	}
	found, write := t.Do()
	if t.Writes {
		for _, key := range t.Keys {
			if value, changes := write[key]; changes {
				puts = append(puts, object{"request_put": object{"key": []byte(key), "value": []byte(value)}})
			}
		}
		reply = txnAnswer{}
		if err := c.post(ctx, url, "/v3/kv/txn", object{"compare": compare, "success": puts}, &reply); err != nil {
			return err
		}
		if !reply.Succeeded {
			return systems.Failed(errors.New("conflict: a key had changed"))
		}
	}
	done.Value, done.StoreRevision = found, uint64(reply.Header.Revision)
	return nil
}
