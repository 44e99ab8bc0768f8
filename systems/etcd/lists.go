package etcd

import (
	"context"
	"strings"

	"coup/history"
	"coup/systems"
	"coup/workload"
)

// lists implements sets and logs. Each element is a key under the object's prefix, and the elements are ordered by
// creation revision. A member serves a read from its own store, once it has applied the index that the leader gives it.
func (c *connection) lists(ctx context.Context, url string, op workload.Op, done *history.Event) error {
	var reply rangeReply // the response to a put has only the header
	if element, adds := op.Value.(history.Int); adds {
		err := c.post(ctx, url, "/v3/kv/put", object{"key": append([]byte(op.Key+"/"), text(int64(element))...)}, &reply)
		done.StoreRevision = uint64(reply.Header.Revision)
		return err
	}
	if err := c.post(ctx, url, "/v3/kv/range", object{
		"key": []byte(op.Key + "/"), "range_end": []byte(op.Key + "0"), // "0" is the character after "/"
		"keys_only": true, "sort_order": "ASCEND", "sort_target": "CREATE",
	}, &reply); err != nil {
		return err
	}
	var all []history.Value
	for _, k := range reply.Pairs {
		_, name, _ := strings.Cut(string(k.Key), "/")
		all = append(all, systems.Number(name))
	}
	done.Value, done.StoreRevision = history.ListOf(all...), uint64(reply.Header.Revision)
	return nil
}
