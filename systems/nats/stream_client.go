package nats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"coup/history"
	"coup/systems"
	"coup/workload"
)

// A streamClient is the client of one process.
type streamClient struct {
	*connection
	node string // the node that link is connected to
	link *link  // nil if not connected
	// do executes an operation of the workload and stores its result in done.
	do func(ctx context.Context, op workload.Op, done *history.Event) error
}

// Close ends the connection.
func (a *streamClient) Close() error {
	if a.link == nil {
		return nil
	}
	err := a.link.Close()
	a.link = nil
	return err
}

// errBehind means that a response is stale, as that of a deposed leader can be.
var errBehind = errors.New("behind: the response covers only")

// Do implements workload.Client.
func (a *streamClient) Do(ctx context.Context, op workload.Op) history.Event {
	done := op.Invocation(0)
	if a.link == nil || a.node != op.Node {
		if err := a.connect(ctx, op.Node); err != nil {
			done.Type, done.Error = history.Fail, systems.Reason(err) // nothing was sent
			return done
		}
	}
	err := a.do(ctx, op, &done)
	if systems.End(&done, err); err == nil {
		return done
	}
	if done.Value = op.Value; a.link.broken {
		done.Error = systems.Reason(cmp.Or(ctx.Err(), err))
		_ = a.Close()
	}
	return done
}

func (a *streamClient) connect(ctx context.Context, node string) error {
	_ = a.Close()
	n, err := systems.Find(a.nodes(), node)
	if err == nil {
		a.node = node
		a.link, err = reach(ctx, n, client)
	}
	return err
}

// startup is how long servers that have just started may fail to find the stream.
const startup = time.Second

// gone reports whether the servers persistently report that a stream does not exist. A read then returns no data.
func (a *streamClient) gone(ctx context.Context, stream string) bool {
	for _, pause := range []time.Duration{0, startup} {
		select {
		case <-ctx.Done():
			return false
		case <-time.After(pause):
		}
		if !is(api(ctx, a.link, "$JS.API.STREAM.INFO."+stream, struct{}{}, &struct{}{}), streamNotFound) {
			return false
		}
	}
	return true
}

// barrier publishes a message before a read, and returns its sequence number once a majority has stored it. A deposed
// leader may keep responding, so a read is valid only if it covers that message. The sequence number is 0 if the stream
// is gone.
func (a *streamClient) barrier(ctx context.Context, subject string, headers ...string) (sequence uint64, err error) {
	return a.barrierIn(ctx, stream, subject, "", headers...)
}

// barrierIn is like barrier for any stream, and gives the message a body.
func (a *streamClient) barrierIn(ctx context.Context, stream, subject, body string, headers ...string) (uint64, error) {
	sequence, err := publish(ctx, a.link, subject, body, headers...)
	if errors.Is(err, errNoResponders) && a.gone(ctx, stream) {
		return 0, nil
	}
	return sequence, err
}

// set adds an element to a set, as a message with its own subject, or reads the whole set.
func (a *streamClient) set(ctx context.Context, op workload.Op, done *history.Event) (err error) {
	if op.F != history.Read {
		done.StoreRevision, err = publish(ctx, a.link, fmt.Sprintf("set.%s.%v", op.Key, op.Value), "", messageID())
		return err
	}
	wanted, err := a.barrier(ctx, "set.barrier")
	if err != nil || wanted == 0 {
		done.Value = history.ListOf()
		return err
	}
	prefix := "set." + op.Key + "."
	subjects, err := a.subjects(ctx, stream, prefix, wanted)
	if err != nil {
		return err
	}
	var all []history.Value
	for subject, times := range subjects {
		for range times {
			all = append(all, systems.Number(strings.TrimPrefix(subject, prefix)))
		}
	}
	done.Value, done.StoreRevision = history.ListOf(all...), wanted
	return nil
}

// subjects returns the number of messages of each subject under a prefix, from a server that has the barrier wanted.
func (a *streamClient) subjects(ctx context.Context, stream, prefix string, wanted uint64) (map[string]int, error) {
	if wanted == 0 { // the stream is gone
		return map[string]int{}, nil
	}
	var info struct {
		State struct {
			Last     uint64         `json:"last_seq"`
			Subjects map[string]int `json:"subjects"`
		} `json:"state"`
	}
	if err := api(ctx, a.link, "$JS.API.STREAM.INFO."+stream, object{"subjects_filter": prefix + "*"}, &info); err != nil {
		return nil, err
	}
	if info.State.Last < wanted {
		return nil, fmt.Errorf("%w %d messages of %d", errBehind, info.State.Last, wanted)
	}
	return info.State.Subjects, nil
}
