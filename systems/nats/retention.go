package nats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"coup/history"
	"coup/systems"
	"coup/workload"
)

const retention = "retention"

// A logStore is the stream that holds a log of the retention workload.
type logStore struct {
	stream string
	root   string // first token of the stream's subjects
	number int    // of the log
}

// lastDedicated is the number of the last log that may have a stream of its own. Each stream slows a server's start.
const lastDedicated = 400

// storeOf returns the stream of a log. A server purges a whole stream in another way than some of its subjects, so on a
// standalone server, every second log has its own stream. In a cluster, each would be another Raft group to observe.
func (c *connection) storeOf(key string) logStore {
	n, _ := strconv.Atoi(key[len(strings.TrimRight(key, "0123456789")):])
	if !c.standalone || n%2 == 1 || n > lastDedicated {
		return logStore{stream, retention, n}
	}
	return logStore{stream + "-" + key, retention + "-" + key, n}
}

func (s logStore) shared() bool { return s.stream == stream }

// barrier returns the subject of the stream's barriers, of which it keeps only the last two.
func (s logStore) barrier() string { return s.root + ".barrier" }

// retained implements the retention workload. Each entry of a log is a message with its own subject.
func (a *streamClient) retained(ctx context.Context, op workload.Op, done *history.Event) (err error) {
	s := a.storeOf(op.Key)
	prefix := s.root + "." + op.Key + "."
	if !s.shared() {
		if err := a.createOnce(ctx, a.link, s.stream, s.root); err != nil {
			return systems.Failed(err)
		}
	}
	switch op.F {
	case history.Publish:
		done.Revision, err = publish(ctx, a.link, prefix+fmt.Sprint(op.Value), fmt.Sprint(op.Value), messageID())
		if s.shared() {
			done.StoreRevision = done.Revision
		}
		return err
	case history.Trim:
		for _, body := range a.garbage.burst(s, time.Now()) {
			if _, err := publish(ctx, a.link, s.barrier(), body); err != nil {
				return systems.Failed(err)
			}
		}
		below, _ := history.RevisionArgument(op.Value)
		return a.purgeBelow(ctx, s, prefix, uint64(below))
	}
	end, err := a.barrierIn(ctx, s.stream, s.barrier(), a.garbage.trickle(s, a.standalone, time.Now()))
	if err != nil {
		return systems.Failed(err)
	}
	if op.F == history.Purge {
		return a.purgeBelow(ctx, s, prefix, end+1)
	}
	if done.Revision = end; s.shared() {
		done.StoreRevision = end
	}
	done.Value, err = a.entries(ctx, s.stream, prefix, end)
	return err
}

// purgeBelow removes the messages under a prefix that have a lower sequence number. A purge without that limit is not
// idempotent, and a request may be executed twice; see messageID.
func (a *streamClient) purgeBelow(ctx context.Context, s logStore, prefix string, sequence uint64) error {
	if sequence <= 1 { // the server takes these for no limit
		return systems.Failed(errors.New("there is nothing to purge"))
	}
	request := object{"seq": sequence}
	if s.shared() {
		request["filter"] = prefix + "*"
	}
	return api(ctx, a.link, "$JS.API.STREAM.PURGE."+s.stream, request, &struct{}{})
}

// entries returns the messages under a prefix as pairs of a sequence number and a value.
func (a *streamClient) entries(ctx context.Context, stream, prefix string, barrier uint64) (history.Value, error) {
	subjects, err := a.subjects(ctx, stream, prefix, barrier)
	if err != nil {
		return nil, err
	}
	var messages []message
	for subject, times := range subjects {
		m, err := a.get(ctx, stream, object{"last_by_subj": subject})
		if err != nil || m.Sequence == 0 {
			return nil, cmp.Or(err, errors.New("moved: an entry was removed during the read"))
		}
		messages = append(messages, slices.Repeat([]message{m}, times)...)
	}
	slices.SortFunc(messages, func(a, b message) int { return cmp.Compare(a.Sequence, b.Sequence) })
	var all []history.Value
	for _, m := range messages {
		all = append(all, history.ListOf(history.Int(m.Sequence), systems.Number(string(m.Data))))
	}
	return history.ListOf(all...), nil
}
