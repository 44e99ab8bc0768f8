package etcd

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"coup/history"
	"coup/systems"
	"coup/workload"
)

// revisions implements the mvcc workload.
func (c *connection) revisions(ctx context.Context, url string, op workload.Op, done *history.Event) error {
	key := []byte(op.Key)
	revision, written := history.RevisionArgument(op.Value)
	readAt := object{"key": key, "revision": number(revision)}
	switch op.F {
	case history.WatchStream:
		return watchStream(ctx, url, op, done)
	case history.Compact:
		return c.compact(ctx, url, number(revision))
	case history.Delete:
		var reply struct {
			Header  header `json:"header"`
			Deleted number `json:"deleted"`
		}
		err := c.post(ctx, url, "/v3/kv/deleterange", object{"key": key}, &reply)
		if done.StoreRevision = uint64(reply.Header.Revision); reply.Deleted > 0 {
			done.Revision = done.StoreRevision
		}
		return err
	case history.ReadAt:
		var reply rangeReply
		if err := c.post(ctx, url, "/v3/kv/range", readAt, &reply); err != nil {
			return revisionError(err)
		}
		if done.Value, done.StoreRevision = nil, uint64(reply.Header.Revision); len(reply.Pairs) > 0 {
			done.Value, done.Revision = reply.Pairs[0].held(), uint64(reply.Pairs[0].Revision)
		}
		return nil
	case history.ReadAtAndWrite:
		var reply txnAnswer
		steps := []object{{"request_range": readAt}, {"request_put": object{"key": key, "value": fmt.Append(nil, written)}}}
		if err := c.post(ctx, url, "/v3/kv/txn", object{"success": steps}, &reply); err != nil {
			return revisionError(err)
		}
		done.Value, done.Revision, done.StoreRevision = nil, uint64(reply.Header.Revision), uint64(reply.Header.Revision)
		if len(reply.Responses) > 0 && len(reply.Responses[0].Range.Pairs) > 0 {
			done.Value = reply.Responses[0].Range.Pairs[0].held()
		}
		return nil
	}
	return c.registers(ctx, url, op, done)
}

// compact returns before the members have removed the old revisions from their files, which they do in the background.
func (c *connection) compact(ctx context.Context, url string, revision number) error {
	return revisionError(c.post(ctx, url, "/v3/kv/compaction", object{"revision": revision}, &struct{}{}))
}

// revisionError converts the refusal of a revision to the error that the checker knows.
func revisionError(err error) error {
	switch refused, is := errors.AsType[*refusal](err); {
	case is && strings.HasSuffix(refused.Message, "required revision has been compacted"):
		return systems.Failed(errors.New(history.ErrorCompacted))
	case is && strings.HasSuffix(refused.Message, "required revision is a future revision"):
		return systems.Failed(errors.New(history.ErrorFuture))
	}
	return err
}
