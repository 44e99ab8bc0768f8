package etcd

import (
	"context"
	"errors"
	"fmt"

	"coup/history"
	"coup/systems"
	"coup/workload"
)

const (
	guards       = 2000 // number of keys that each append compares
	guardsAtOnce = 100  // number created per transaction; etcd's limit is 128
)

// guardRange returns the key range of the guards. Like all keys that coup writes, they have the prefix of the run.
func (c *connection) guardRange() (first, end []byte) {
	return []byte(c.keyPrefix + "guard/"), []byte(c.keyPrefix + "guard0")
}

// logs implements logs as lists in which each append is a transaction that first compares many other keys, the guards.
// etcd applies such a transaction slowly enough for a crash to interrupt it.
func (c *connection) logs(ctx context.Context, url string, op workload.Op, done *history.Event) error {
	element, appends := op.Value.(history.Int)
	if !appends {
		return c.lists(ctx, url, op, done)
	}
	if err := c.guard(ctx, url); err != nil {
		return systems.Failed(err)
	}
	var reply txnAnswer
	firstGuard, afterGuards := c.guardRange()
	err := c.post(ctx, url, "/v3/kv/txn", object{
		"compare": []object{{"key": firstGuard, "range_end": afterGuards, "target": "VERSION",
			"result": "GREATER", "version": "0"}},
		"success": []object{{"request_put": object{"key": append([]byte(op.Key+"/"), text(int64(element))...)}}},
	}, &reply)
	if err == nil && !reply.Succeeded {
		return systems.Impossible(errors.New("the guard keys are missing, although their creation was acknowledged"))
	}
	done.StoreRevision = uint64(reply.Header.Revision)
	return err
}

// guard creates the guard keys on first use.
func (c *connection) guard(ctx context.Context, url string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	firstGuard, _ := c.guardRange()
	for first := 0; !c.guarded && first < guards; first += guardsAtOnce {
		var puts []object
		for n := range guardsAtOnce {
			puts = append(puts, object{"request_put": object{"key": fmt.Appendf(nil, "%s%d", firstGuard, first+n)}})
		}
		if err := c.post(ctx, url, "/v3/kv/txn", object{"success": puts}, &txnAnswer{}); err != nil {
			return fmt.Errorf("create the guard keys: %w", err)
		}
	}
	c.guarded = true
	return nil
}
