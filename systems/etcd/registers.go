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

type rangeAnswer struct {
	Header header `json:"header"`
	Pairs  []pair `json:"kvs"`
}

type txnAnswer struct {
	Header    header `json:"header"`
	Succeeded bool   `json:"succeeded"`
	Responses []struct {
		Range rangeAnswer `json:"response_range"`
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
		var answer rangeAnswer
		if err := c.post(ctx, url, "/v3/kv/range", object{"key": key}, &answer); err != nil {
			return err
		}
		done.StoreRevision = uint64(answer.Header.Revision)
		if len(answer.Pairs) > 0 {
			done.Value, done.Revision = answer.Pairs[0].held(), uint64(answer.Pairs[0].Revision)
		}
		return nil
	case history.Delete:
		var answer rangeAnswer // only its header is used
		err := c.post(ctx, url, "/v3/kv/deleterange", object{"key": key}, &answer)
		done.StoreRevision = uint64(answer.Header.Revision)
		return err
	case history.Write:
		var answer rangeAnswer // only its header is used
		err := c.post(ctx, url, "/v3/kv/put", object{"key": key, "value": []byte(written)}, &answer)
		done.Revision, done.StoreRevision = uint64(answer.Header.Revision), uint64(answer.Header.Revision)
		return err
	case history.CAS:
		var answer txnAnswer
		err := c.post(ctx, url, "/v3/kv/txn", object{
			"compare": []object{{"key": key, "target": "VALUE", "result": "EQUAL", "value": []byte(expected)}},
			"success": []object{{"request_put": object{"key": key, "value": []byte(written)}}},
			"failure": []object{{"request_range": object{"key": key}}},
		}, &answer)
		if err != nil || answer.Succeeded {
			done.Revision, done.StoreRevision = uint64(answer.Header.Revision), uint64(answer.Header.Revision)
			return err
		}
		done.Held = history.Absent{}
		if len(answer.Responses) > 0 && len(answer.Responses[0].Range.Pairs) > 0 {
			now := answer.Responses[0].Range.Pairs[0]
			done.Held, done.Revision = now.held(), uint64(now.Revision)
		}
		return systems.ErrMismatch
	}
	return fmt.Errorf("unsupported operation %s with value %v", op.F, op.Value)
}
