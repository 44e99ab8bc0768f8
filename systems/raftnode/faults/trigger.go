package faults

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"coup/cluster"
	"coup/history/membership"
	"coup/nemesis"
	"coup/nemesis/reconfig"
	"coup/raftnode/failpoint"
)

// The events, under raftnode's failpoint names.
const (
	becameLeader      = failpoint.Led
	jointEntered      = failpoint.JointEntered
	jointAcknowledged = failpoint.JointAcknowledged
	jointLeft         = failpoint.JointLeft
	snapshotBegun     = failpoint.SnapshotBegun
	aboutToSync       = failpoint.Fsync
)

// events returns the events at which faults can be injected.
func events() []nemesis.Trigger {
	const order = "coup adds a voter, which is removed later"
	all := []nemesis.Trigger{
		{Event: becameLeader, Summary: "a node has become leader, but has not yet notified any other " +
			"node", Cause: "coup transfers leadership"},
		{Event: jointEntered, Summary: "a joint configuration is on the leader's disk and in effect", Cause: order},
		{Event: jointAcknowledged, Summary: "another node has also persisted the joint configuration, but the leader has " +
			"not yet counted it", Cause: order},
		{Event: jointLeft, Summary: "the leader has left the joint configuration, but that entry is not yet " +
			"committed", Cause: order},
		{Event: snapshotBegun, Summary: "the leader has begun a snapshot, but none of it is on disk " +
			"yet", Cause: "coup requests " +
			"a snapshot"},
		{Event: aboutToSync, Summary: "the leader is about to fsync new data; `fsync=N` selects the Nth " +
			"fsync", Cause: "the workload"},
	}
	for i, t := range all {
		all[i].At = func(f nemesis.Fault) nemesis.Fault { return atNth(f, t, 1) }
	}
	return all
}

const (
	// longestHold is the maximum time for which a node is held. A fault that is verified later is not known to have
	// been active at the event.
	longestHold = 3 * time.Second
	// eventWait is how long to wait for the event.
	eventWait = 8 * time.Second
)

// atNth returns a variant of a fault that is injected while the leader is held at the nth occurrence of an event,
// counted from when the failpoint is set. It keeps the original fault's class, but belongs to no group.
func atNth(of nemesis.Fault, t nemesis.Trigger, nth int) nemesis.Fault {
	f := of
	f.Preferred = false
	f.Name, f.Summary, f.Details = f.Name+"@"+string(t.Event), fmt.Sprintf("%s, when %s", f.Summary, t.Summary), ""
	f.Proof += "; the leader reports that it is still suspended at the event when the fault is verified"
	f.Groups, f.Instant, f.Failpoints, f.Minimum = nil, false, true, max(f.Minimum, 3)
	f.Uses = append([]nemesis.Ability{nemesis.ToHold}, f.Uses...)
	if joint(t.Event) {
		f.Uses = slices.Concat(f.Uses, []nemesis.Ability{nemesis.RoomForOne}, toReform)
	}
	f.Value = nemesis.Value{Meaning: "the number of the occurrence, counted from 1", Now: fmt.Sprint(nth),
		With: func(value string) (nemesis.Fault, error) {
			nth, err := strconv.Atoi(value)
			if err != nil || nth < 1 || nth > maxNth {
				return nemesis.Fault{}, fmt.Errorf("%q is not a number from 1 to %d", value, maxNth)
			}
			if nth > 1 && t.Event != aboutToSync {
				return nemesis.Fault{}, errors.New("only fsync takes a number above 1")
			}
			return atNth(of, t, nth), nil
		}}
	f.Takes = nemesis.ClaimEverything // any node may reach the event, so the failpoint is set on all of them
	f.Do = func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
		return injectAtEvent(ctx, s, of, cluster.Point{Event: t.Event, Nth: nth, Hold: longestHold, Leading: true})
	}
	return f
}

// joint reports whether an event needs a membership change.
func joint(event string) bool {
	return slices.Contains([]string{jointEntered, jointAcknowledged, jointLeft}, event)
}

const maxNth = 100_000

// held describes a node that is being held at an event. It stays held at least until the local time until.
type held struct {
	node   string
	moment cluster.Moment
	until  time.Time
	report cluster.Failpoints
}

// setFailpoint sets the failpoint on each node, replacing any earlier one.
func (m raftnodes) setFailpoint(ctx context.Context, point cluster.Point, nodes []string) error {
	return m.Each(nodes, func(id string) error {
		_, err := m.Cluster.(cluster.FailpointSetter).SetFailpoint(ctx, id, point)
		return err
	})
}

// awaitHeld waits up to bound until a node is held at the event. It gives up shortly after gone is closed, which
// signals that the event's cause has ended.
func (m raftnodes) awaitHeld(ctx context.Context, event string, nodes []string, bound time.Duration,
	gone <-chan struct{}) (*held, error) {
	holder := m.Cluster.(cluster.FailpointSetter)
	ctx, cancel := context.WithTimeout(ctx, bound)
	defer cancel()
	found := make(chan *held, len(nodes))
	for _, id := range nodes {
		go func() {
			for ctx.Err() == nil {
				if r, err := holder.AwaitFailpoint(ctx, id, time.Second); err != nil || r.Point.Sprung == nil {
					if err != nil && !nemesis.Pause(ctx, operatorPause) {
						return
					}
					continue
				}
				// The response may have been delayed, so query again to learn how long the node has been held.
				asked := time.Now()
				r, err := holder.AwaitFailpoint(ctx, id, 0)
				if err == nil && r.Point.Holding && r.Point.Sprung.Event == event {
					found <- &held{id, *r.Point.Sprung, asked.Add(r.Point.Point.Hold - r.Point.Held), r}
				}
				return
			}
		}()
	}
	select {
	case h := <-found:
		return h, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("no node reached the event within %v", bound)
	case <-gone:
	}
	// The report of the event may arrive just after its cause has ended.
	select {
	case h := <-found:
		return h, nil
	case <-time.After(maxReportDelay):
		return nil, errors.New("coup triggered the event, but it did not occur")
	}
}

// maxReportDelay is the maximum delay of an event's report.
const maxReportDelay = 200 * time.Millisecond

// fixedLeader is a View that reports a fixed node as the leader. The node itself cannot respond while it is held.
type fixedLeader string

func (p fixedLeader) Leaders(context.Context) []string { return []string{string(p)} }

// eventFault is an active fault that was injected at an event.
type eventFault struct {
	*nemesis.CompositeFault
	nodes  []string
	caused chan struct{} // closed when the cause has ended
	failed error         // the cause's error; valid once caused is closed
}

// injectAtEvent injects a fault while the leader is held at an event.
func injectAtEvent(
	ctx context.Context, scene *nemesis.Scene, of nemesis.Fault, at cluster.Point,
) (nemesis.Installed, nemesis.Outcome) {
	m := raftnodesOf(scene.Cluster)
	s := &eventFault{
		CompositeFault: nemesis.Compose(scene.Cluster), nodes: nemesis.IDs(scene.Cluster),
		caused: make(chan struct{}),
	}
	// Healing undoes the underlying fault, then clears the failpoints, and then restores the members.
	s.Then(s.release)
	cause, err := s.cause(ctx, scene, at.Event)
	if err == nil {
		err = m.setFailpoint(ctx, at, s.nodes)
	}
	if err != nil {
		close(s.caused)
		return s.abandon(ctx, err)
	}
	go func() {
		defer close(s.caused)
		s.failed = cause()
	}()
	gone := s.caused
	if at.Event == aboutToSync {
		gone = nil
	}
	h, err := m.awaitHeld(ctx, at.Event, s.nodes, eventWait, gone)
	if err != nil {
		return s.abandon(ctx, err)
	}
	inner, outcome := of.Install(ctx, scene.Cluster, fixedLeader(h.node), scene.Rand)
	if inner != nil {
		s.Parts = append([]nemesis.Installed{inner}, s.Parts...)
	}
	if p, goesOn := inner.(nemesis.Periodic); goesOn {
		s.Rests = func(int) time.Duration { return p.Rest() }
		s.Step = func(ctx context.Context) error { p.Act(ctx); return nil }
	}
	outcome.Sprung = &nemesis.Sprung{Node: h.node, Moment: h.moment, Left: time.Until(h.until)}
	// A dead or paused node cannot be reached, and its hold times out by itself. Heal clears any remaining failpoints.
	_ = m.setFailpoint(ctx, cluster.Point{}, nemesis.Without(s.nodes, h.node))
	if outcome.Processes[h.node].State == "" || outcome.Processes[h.node].State == "running" {
		_ = m.setFailpoint(ctx, cluster.Point{}, []string{h.node})
	}
	switch {
	case outcome.Result == nemesis.ResultSkipped:
		return s.abandon(ctx, errors.New(outcome.Reason))
	case outcome.Result == nemesis.ResultInstalled && outcome.Sprung.Left <= 0:
		outcome.Result = nemesis.ResultIndeterminate
		outcome.Reason = fmt.Sprintf("%s resumed from %s %v before the fault was verified", h.node,
			at.Event, -outcome.Sprung.Left)
	}
	return s, outcome
}

// cause prepares the action that provokes the event, and returns a function that performs it and waits for it to
// finish. That function must not use scene.Rand, because the fault uses it concurrently.
func (s *eventFault) cause(ctx context.Context, scene *nemesis.Scene, event string) (func() error, error) {
	c, leader := scene.Cluster, scene.Leader
	switch {
	case joint(event):
		members, err := holdMembers(ctx, scene)
		if err != nil {
			return nil, err
		}
		s.Parts = append(s.Parts, members)
		spares, err := members.StartSpares(ctx, 1)
		if err != nil {
			return nil, err
		}
		addition := reconfig.Request{Client: 1, Node: scene.Leader,
			Changes: map[string]membership.Op{spares[0]: membership.Add}}
		return func() error {
			ctx, cancel := s.By.Healing(ctx)
			defer cancel()
			err := s.By.Prove(ctx, func(context.Context) error {
				if members.Send(ctx, addition) == membership.Refused {
					return errors.New("the leader refused to add a voter")
				}
				return nil
			})
			if err != nil {
				return err
			}
			return members.Settle(ctx) // the new node gets its vote only after the response
		}, nil
	case event == becameLeader:
		o := adminSession{raftnodes: raftnodesOf(c), leader: leader}
		agreed, err := o.agreed(ctx)
		if err != nil {
			return nil, err
		}
		successor := nemesis.Shuffled(nemesis.Without(names(agreed.Voters), leader), scene.Rand)[0]
		return func() error {
			return o.with(func(nodes operator) error {
				_, err := nodes.Transfer(ctx, leader, successor)
				return err
			})
		}, nil
	case event == snapshotBegun:
		return func() error {
			return raftnodesOf(c).with(func(nodes operator) error {
				_, err := nodes.TakeSnapshot(ctx, leader)
				return err
			})
		}, nil
	}
	return func() error { return nil }, nil
}

// abandon undoes the preparations for a fault that was not injected, and reports it as skipped.
func (s *eventFault) abandon(ctx context.Context, why error) (nemesis.Installed, nemesis.Outcome) {
	undone := s.Heal(ctx)
	if undone.Result != nemesis.ResultHealed {
		return s, nemesis.Outcome{Result: nemesis.ResultIndeterminate, Reason: why.Error() + "; " + undone.Reason}
	}
	if s.failed != nil {
		why = fmt.Errorf("%w: %w", why, s.failed)
	}
	return nil, reconfig.SkippedAfter(undone, why)
}

// startTime is how long a node that has just been restarted may take to listen.
const startTime = 20 * time.Second

// release clears all failpoints and verifies that by the nodes' reports. It then waits for the cause to end.
func (s *eventFault) release(ctx context.Context, _ *nemesis.Outcome) error {
	c := s.By.Cluster
	err := s.By.ProveWithin(ctx, startTime, func(ctx context.Context) error {
		return s.By.Each(s.nodes, func(id string) error {
			r, err := c.(cluster.FailpointSetter).SetFailpoint(ctx, id, cluster.Point{})
			if cluster.IsLost(c, id) {
				return nil
			}
			if err == nil && (r.Point.Point != cluster.Point{} || r.Point.Holding) {
				err = fmt.Errorf("%s still has a failpoint set, for %s", id, r.Point.Point.Event)
			}
			return err
		})
	})
	if err == nil {
		<-s.caused
	}
	return err
}
