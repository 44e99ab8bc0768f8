package crashfault

import (
	"context"
	"errors"
	"time"

	"coup/cluster/crashpoint"
	"coup/nemesis"
)

// sweepPoll is how long a sweep waits for a hit on one node before it checks the next.
const sweepPoll = 30 * time.Millisecond

// attemptEverywhere is like attempt, but arms all nodes, because many points occur on the peers of the node that a
// trigger disturbs. Each node stops by itself, so several may be hit at once. The plan must have only modes that kill.
func (r *crashInjection) attemptEverywhere(ctx context.Context, a crashpoint.Attempt,
	act func(*nemesis.CrashPoint)) (*nemesis.CrashPoint, error) {
	var err error
	for _, node := range r.order {
		_, failed := r.arm(ctx, node, crashpoint.Load, a.Plan)
		err = errors.Join(err, failed)
	}
	waiting, stopWaiting, provoked := r.startTrigger(ctx, a.Trigger)
	for i := 0; err == nil && waiting.Err() == nil; i++ {
		if r.awaitHit(waiting, r.order[i%len(r.order)], sweepPoll) != nil {
			break
		}
	}
	stopWaiting()
	lasting, cancel := r.Healing(ctx) // a node must never be left armed
	defer cancel()
	record := &nemesis.CrashPoint{Node: r.node, Trigger: a.Trigger, Long: a.Long, Everywhere: true}
	for _, node := range r.order {
		t := a.Trigger
		if node != r.node {
			t = r.triggerOfPeers(t)
		}
		hit, failed := r.arm(lasting, node, t, crashpoint.Plan{})
		switch err = errors.Join(err, failed); {
		case hit == nil:
		case record.Hit == nil:
			record.Node, record.Hit = node, hit
		default:
			record.Also = &nemesis.CrashPoint{Node: node, Trigger: a.Trigger, Everywhere: true, Hit: hit, Also: record.Also}
		}
	}
	if record.Hit != nil {
		act(record)
	}
	<-provoked
	return record, errors.Join(err, r.count(lasting, a, record))
}
