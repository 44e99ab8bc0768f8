package nats

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"coup/history"
	"coup/systems"
	"coup/workload"
)

const retention = "retention"

var maintenance = []systems.Maintenance{
	{Name: "trim", Operation: history.Trim, Workloads: []string{retention}},
	{Name: "purge", Operation: history.Purge, Workloads: []string{retention}},
}

// retained implements the retention workload. Each entry of a log is a message with its own subject.
func (a *streamClient) retained(ctx context.Context, op workload.Op, done *history.Event) (err error) {
	prefix := retention + "." + op.Key + "."
	if op.F == history.Publish {
		done.Revision, err = publish(ctx, a.link, prefix+fmt.Sprint(op.Value), fmt.Sprint(op.Value), messageID())
		done.StoreRevision = done.Revision
		return err
	}
	if op.F == history.Trim {
		below, _ := history.RevisionArgument(op.Value)
		return a.purgeBelow(ctx, prefix, uint64(below))
	}
	// The barrier replaces the previous one, so that removals leave little in the stream's blocks.
	end, err := a.barrier(ctx, retention+".barrier", "Nats-Rollup: sub")
	if err != nil {
		return systems.Failed(err)
	}
	if op.F == history.Purge {
		return a.purgeBelow(ctx, prefix, end)
	}
	done.StoreRevision = end
	done.Value, err = a.entries(ctx, prefix, end)
	return err
}

// purgeBelow removes the messages under a prefix that have a lower sequence number. A purge without that limit is not
// idempotent, and a request may be executed twice; see messageID.
func (a *streamClient) purgeBelow(ctx context.Context, prefix string, sequence uint64) error {
	if sequence <= 1 { // the server takes these for no limit
		return systems.Failed(errors.New("there is nothing to purge"))
	}
	return api(ctx, a.link, "$JS.API.STREAM.PURGE."+stream, object{"filter": prefix + "*", "seq": sequence}, &struct{}{})
}

// entries returns the messages under a prefix as pairs of a sequence number and a value.
func (a *streamClient) entries(ctx context.Context, prefix string, barrier uint64) (history.Value, error) {
	subjects, err := a.subjects(ctx, prefix, barrier)
	if err != nil {
		return nil, err
	}
	var messages []message
	for subject, times := range subjects {
		m, err := a.get(ctx, object{"last_by_subj": subject})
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
