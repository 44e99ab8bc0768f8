package etcd

import (
	"context"
	"fmt"
	"strconv"

	"coup/history"
	"coup/systems"
	"coup/workload"
)

// pair is etcd's key-value pair.
type pair struct {
	Key      []byte `json:"key"`
	Value    []byte `json:"value"`
	Revision number `json:"mod_revision"`
}

func (p pair) held() history.Int { return systems.Number(string(p.Value)) }

type header struct {
	Revision number `json:"revision"`
}

type rangeReply struct {
	Header header `json:"header"`
	Pairs  []pair `json:"kvs"`
}

type txnAnswer struct {
	Header    header `json:"header"`
	Succeeded bool   `json:"succeeded"`
	Responses []struct {
		Range rangeReply `json:"response_range"`
	} `json:"responses"`
}

type object = map[string]any

func text(v int64) []byte { return strconv.AppendInt(nil, v, 10) }

// registers implements reads, writes, compare-and-set and deletes.
func (c *connection) registers(ctx context.Context, url string, op workload.Op, done *history.Event) error {
	key := []byte(op.Key)
	expected, written := systems.Strings(op)
	switch op.F {
	case history.Read:
		var reply rangeReply
		if err := c.post(ctx, url, "/v3/kv/range", object{"key": key}, &reply); err != nil {
			return err
		}
		done.StoreRevision = uint64(reply.Header.Revision)
		if len(reply.Pairs) > 0 {
			done.Value, done.Revision = reply.Pairs[0].held(), uint64(reply.Pairs[0].Revision)
		}
		return nil
	case history.Delete:
		var reply rangeReply // only its header is used
		err := c.post(ctx, url, "/v3/kv/deleterange", object{"key": key}, &reply)
		done.StoreRevision = uint64(reply.Header.Revision)
		return err
	case history.Write:
		var reply rangeReply // only its header is used
		err := c.post(ctx, url, "/v3/kv/put", object{"key": key, "value": []byte(written)}, &reply)
		done.Revision, done.StoreRevision = uint64(reply.Header.Revision), uint64(reply.Header.Revision)
		return err
	case history.CAS:
		var reply txnAnswer
		err := c.post(ctx, url, "/v3/kv/txn", object{
			"compare": []object{{"key": key, "target": "VALUE", "result": "EQUAL", "value": []byte(expected)}},
			"success": []object{{"request_put": object{"key": key, "value": []byte(written)}}},
			"failure": []object{{"request_range": object{"key": key}}},
		}, &reply)
		if err != nil || reply.Succeeded {
			done.Revision, done.StoreRevision = uint64(reply.Header.Revision), uint64(reply.Header.Revision)
			return err
		}
		done.Held = history.Absent{}
		if len(reply.Responses) > 0 && len(reply.Responses[0].Range.Pairs) > 0 {
			now := reply.Responses[0].Range.Pairs[0]
			done.Held, done.Revision = now.held(), uint64(now.Revision)
		}
		return systems.ErrMismatch
	}
	return fmt.Errorf("unsupported operation %s with value %v", op.F, op.Value)
}
