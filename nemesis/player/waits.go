package player

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"coup/cluster"
	"coup/nemesis"
)

// This file has the steps that wait for a time or an event.

// eventLimit, plus two failovers, is how long a script waits for an event unless its step has a limit.
const eventLimit = 10 * time.Second

var errNoQuorum = errors.New("the steps before it have left no quorum")

func (p *player) wait(_ context.Context, s selected) error {
	p.await(s.Time, nil)
	if p.healing.Err() != nil {
		return errCutShort
	}
	return nil
}

func (p *player) at(ctx context.Context, s selected) error {
	s.Time = p.began + s.Time - p.now()
	return p.wait(ctx, s)
}

// awaitEvent waits until happened returns true. missed is the clause for the error if it does not.
func (p *player) awaitEvent(limit time.Duration, missed string, happened func(nemesis.Watch) bool) error {
	limit = cmp.Or(limit, eventLimit+2*p.failover)
	switch {
	case p.await(limit, happened):
		return nil
	case p.healing.Err() != nil:
		return errCutShort
	}
	return fmt.Errorf("%s within %v", missed, limit)
}

// mayHaveQuorum reports whether a majority of the possible voters runs, and can reach some other node.
func (p *player) mayHaveQuorum() bool {
	present := slices.DeleteFunc(slices.Clone(p.nodes), p.isAbsent)
	return p.members.planned.MayServe(nemesis.Without(p.nodes, present...)...) || len(p.nodes) < 3 && len(present) > 0
}

// awaitLeaderAmong returns the first of the candidates that claims to lead.
func (p *player) awaitLeaderAmong(candidates []string, limit time.Duration) (leader string, err error) {
	missed := "none of " + strings.Join(candidates, " ") + " was elected"
	if len(candidates) == 1 {
		missed = candidates[0] + " was not elected"
	}
	err = p.awaitEvent(limit, missed, func(w nemesis.Watch) bool {
		leader = p.leaderAmong(w, candidates)
		return leader != ""
	})
	return leader, err
}

func (p *player) awaitLeads(_ context.Context, s selected) error {
	defer func() { p.resolver.Name(s.Name, []string{p.leader}) }()
	if !p.mayHaveQuorum() {
		return errNoQuorum
	}
	_, err := p.awaitLeaderAmong(s.nodes, s.Within)
	return err
}

func (p *player) awaitOtherLeader(ctx context.Context, s selected) error {
	s.nodes = nemesis.Without(p.nodes, slices.Concat(s.nodes, p.members.race.NonMembers)...)
	return p.awaitLeads(ctx, s)
}

func (p *player) awaitCatchUp(ctx context.Context, s selected) error {
	if i := slices.IndexFunc(s.nodes, p.isAbsent); i >= 0 {
		return errors.New(s.nodes[i] + " is down or cut off")
	}
	if p.builtIn && p.removal.driver != nil { // the fault fails otherwise, so it must not depend on the clients
		return p.By.Each(s.nodes, func(node string) error { return p.scene.AwaitCaughtUp(ctx, node) })
	}
	if p.members.requested {
		p.awaitMembers()
		s.nodes = nemesis.Without(s.nodes, nemesis.Without(p.nodes, p.members.model.Members()...)...) // they get no entries
	}
	if !p.mayHaveQuorum() {
		return errNoQuorum
	}
	began := p.watch()
	return p.awaitEvent(s.Within, strings.Join(s.nodes, " ")+" did not catch up", func(w nemesis.Watch) bool {
		return !slices.ContainsFunc(s.nodes, func(node string) bool { return !w.CaughtUp(node, began) })
	})
}

func (p *player) awaitWrites(_ context.Context, s selected) error {
	if p.resumeClients != nil {
		return errors.New("the clients are stopped")
	}
	if !p.mayHaveQuorum() {
		return errNoQuorum
	}
	goal := p.watcher.Watch().Writes + s.Count
	return p.awaitEvent(s.Within, "clients did not complete them", func(w nemesis.Watch) bool { return w.Writes >= goal })
}

// awaitTimeout waits until each node has been seen not to follow the latest leader.
func (p *player) awaitTimeout(_ context.Context, s selected) error {
	former, waiting := p.leader, slices.Clone(s.nodes)
	namesLeader := p.watch().Node(waiting[0]).Leader != ""
	return p.awaitEvent(s.Within, "a node did not give up on "+former, func(w nemesis.Watch) bool {
		waiting = slices.DeleteFunc(waiting, func(id string) bool {
			n := w.Node(id)
			return n.Responded && (n.Role != nemesis.RoleFollower || namesLeader && n.Leader != former)
		})
		return len(waiting) == 0
	})
}

func (p *player) awaitResponse(_ context.Context, s selected) error {
	began := p.now()
	limit := cmp.Or(s.Within, max(nemesis.StartTime, cluster.TraitsOf(p.scene.Cluster).Start))
	return p.awaitEvent(limit, "a node did not respond", func(w nemesis.Watch) bool {
		silent := func(id string) bool { return !w.Node(id).Responded || w.Node(id).Asked < began }
		return !slices.ContainsFunc(s.nodes, silent)
	})
}
