package nats

import (
	"context"
	"errors"
	"fmt"

	"coup/history"
	"coup/systems"
	"coup/workload"
)

// A message is a message stored in the stream.
type message struct {
	Subject  string `json:"subject"`
	Sequence uint64 `json:"seq"`
	Data     []byte `json:"data"`
}

// get requests a message from the stream's leader. If there is none, the result's Sequence is 0.
func (a *streamClient) get(ctx context.Context, stream string, which object) (message, error) {
	var answer struct {
		Message message `json:"message"`
	}
	err := api(ctx, a.link, "$JS.API.STREAM.MSG.GET."+stream, which, &answer)
	if is(err, noMessageFound) {
		return message{}, nil
	}
	if err == nil && answer.Message.Sequence == 0 {
		err = errors.New("the response has no message")
	}
	return answer.Message, err
}

// log appends an entry to a log, as a message on the log's subject, or reads the log. A read goes up to its own barrier
// message, so a deposed leader cannot hide entries: a server that has the barrier has all earlier messages.
func (a *streamClient) log(ctx context.Context, op workload.Op, done *history.Event) (err error) {
	entries := "log." + op.Key + ".entry"
	if op.F != history.Read {
		done.StoreRevision, err = publish(ctx, a.link, entries, fmt.Sprint(op.Value), messageID())
		return err
	}
	wanted, err := a.barrier(ctx, "log."+op.Key+".barrier", "Nats-Rollup: sub") // replaces the previous barrier
	if err != nil || wanted == 0 {
		done.Value = history.ListOf()
		return err
	}
	var all []history.Value
	for last := uint64(0); last < wanted; {
		m, err := a.get(ctx, stream, object{"seq": last + 1, "next_by_subj": "log." + op.Key + ".*"})
		if err != nil {
			return err
		}
		if m.Sequence <= last {
			return fmt.Errorf("%w %d messages of %d", errBehind, last, wanted)
		}
		if last = m.Sequence; m.Subject == entries && last < wanted {
			all = append(all, systems.Number(string(m.Data)))
		}
	}
	done.Value, done.StoreRevision = history.ListOf(all...), wanted
	return nil
}

var errMoved = errors.New("moved: the register was changed concurrently")

// register implements a register as the latest message on a subject, as clients of key-value buckets do. An empty
// message means that there is no value.
//
// A deposed leader may return a stale message. A value therefore counts as read only after it, or its replacement in a
// cas, has been written back on condition that the message is still the latest.
//
// Every server that considers itself leader receives a publish and responds, so a deposed leader may reject a message
// that the real leader stores. A rejection therefore does not prove that a write failed.
func (a *streamClient) register(ctx context.Context, op workload.Op, done *history.Event) (err error) {
	subject := workload.Default + "." + op.Key
	expected, written := systems.Strings(op)
	if op.F == history.Write || op.F == history.Delete {
		done.StoreRevision, err = publish(ctx, a.link, subject, written, messageID())
		return err
	}
	found, err := a.get(ctx, stream, object{"last_by_subj": subject})
	if is(err, streamNotFound) && a.gone(ctx, stream) {
		return a.found(op, done, nil)
	}
	if err != nil {
		return systems.Failed(err)
	}
	var held history.Value
	if len(found.Data) > 0 {
		held = systems.Number(string(found.Data))
	}
	next := string(found.Data)
	swaps := op.F == history.CAS && next == expected
	if swaps {
		next = written
	}
	done.StoreRevision, err = publish(ctx, a.link, subject, next,
		fmt.Sprintf("Nats-Expected-Last-Subject-Sequence: %d", found.Sequence))
	switch {
	case is(err, wrongLastSequence, wrongLastConstant) && swaps:
		return errMoved
	case is(err, wrongLastSequence, wrongLastConstant):
		return systems.Failed(errMoved)
	case err != nil && !swaps:
		return systems.Failed(err)
	case err != nil || swaps:
		return err
	}
	return a.found(op, done, held)
}

// found completes a read, or a cas that found an unexpected value.
func (a *streamClient) found(op workload.Op, done *history.Event, held history.Value) error {
	if op.F == history.Read {
		done.Value = held
		return nil
	}
	if done.Held = held; held == nil {
		done.Held = history.Absent{}
	}
	return systems.ErrMismatch
}
