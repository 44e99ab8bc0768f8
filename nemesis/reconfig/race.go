package reconfig

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"coup/cluster"
	"coup/history/membership"
	"coup/nemesis"
	"coup/nemesis/liveness"
)

// This file chooses the nodes, times and requests for the script of one race.

const (
	// appendTime is how long a leader that cannot commit gets to append one request before the next arrives.
	appendTime = 40 * time.Millisecond
	// floodAppends is how many times as long it gets for a few large writes.
	floodAppends = 4
	// listingTime is how long a former leader has for a listing before its failure is healed.
	listingTime = 20 * time.Millisecond
)

// race starts the clients of one round and plays its script. It leaves its last failure active.
func (r *reconfiguration) race(ctx context.Context, s membershipRace, leader string, clients *sync.WaitGroup) error {
	first := wave{requests: r.chooseRequests(s.aim, leader), leader: leader,
		others: nemesis.Shuffled(nemesis.Without(r.runningVoters(), leader), r.scene.Rand)}
	// Both waves are chosen now, because the clients update the state that the choice depends on.
	later := r.chooseRequests(anyChange, leader)
	if r.features.JoinsOnStart {
		later = first.requests
	}
	if len(first.requests) == 0 {
		nemesis.Pause(ctx, time.Second)
		return nil
	}
	if !s.cutFirst && s.failure == "" {
		r.startWave(ctx, clients, first)
		return nil
	}
	side := r.leaderSide(s, leader, first.requests)
	if s.inherits || s == splitMajorities {
		r.awaitFollower(ctx, side)
	}
	s.inherits = s.inherits && r.hasFollower(side)
	p := r.beginRace(ctx, side)
	begun := time.Now()
	if err := p.play(ctx, r.open(ctx, p, s, first, clients)); err != nil {
		return err
	}
	if err := p.play(ctx, r.succeed(ctx, p, s, later, clients)); err != nil {
		return err
	}
	if s != splitMajorities || len(side) == 1 {
		return p.Proven()
	}
	// The leader steps down first, so its side needs twice as long to elect.
	ending := fmt.Sprint("wait ", min(time.Since(begun), time.Second+r.failover)+time.Millisecond)
	if r.hasFollower(side) { // otherwise only the leader can show how a running node rolls the change back
		ending += "; " + crashLeader
	}
	return cmp.Or(p.play(ctx, ending), p.Proven())
}

// open returns the opening of a race, and prepares its requests.
func (r *reconfiguration) open(ctx context.Context, p *activeRace, s membershipRace, w wave,
	clients *sync.WaitGroup) string {
	writer, writes := r.scene.View.(liveness.Writer)
	// The successor must then send the old entries in several messages, and commit none of them before its own.
	floods := writes && s.inherits
	p.send = func(string) {
		r.startWave(ctx, clients, w)
		if floods {
			clients.Go(func() {
				nemesis.Pause(ctx, appendTime/2)
				writer.FloodBytes(ctx, w.leader)
			})
		}
	}
	if !s.cutFirst { // the failure takes time, so it starts up to that much before the requests, or slightly after them
		offset := nemesis.DrawTime(r.scene.Rand, -r.lead[stepsOf(s.failure)[0].Form], 15*time.Millisecond)
		w.delay = time.Millisecond + max(0, -offset)
		return s.opening(time.Millisecond + max(0, offset))
	}
	w.spacing = appendTime
	if s.aim != anyChange {
		w.others = nil // most followers could not forward a request
	}
	appends := len(w.requests)
	if floods {
		appends = max(appends, floodAppends)
	}
	return s.opening(time.Duration(appends) * appendTime)
}

// succeed returns the steps after the leader's failure, and prepares their requests. They usually wait for a new
// leader, and send it changes while the outcomes of the earlier requests are unknown.
func (r *reconfiguration) succeed(ctx context.Context, p *activeRace, s membershipRace, requests []request,
	clients *sync.WaitGroup) string {
	rng, leader, failed := r.scene.Rand, p.side[0], p.side
	if s.failure == crashLeader || s.failure == pauseLeader {
		failed = []string{leader}
	}
	rest := nemesis.Shuffled(nemesis.Without(r.runningVoters(), failed...), rng)
	if 2*len(rest) <= len(r.config.Voters) || s.aim == anyChange && rng.IntN(5) == 0 {
		return "wait 50ms to 300ms"
	}
	reportsLeader := cluster.TraitsOf(r.Cluster).Leader
	delay := nemesis.DrawTime(rng, 200*time.Millisecond, 400*time.Millisecond)
	p.send = func(successor string) {
		if !reportsLeader {
			successor = r.awaitLeader(ctx, leader)
		}
		if r.stopsWhenRemoved() {
			requests = slices.DeleteFunc(slices.Clone(requests), func(q request) bool { return q[0].member == successor })
		}
		// The listing shows a lost change before the second wave can repeat it.
		r.startListing(ctx, clients, successor, 0)
		if s != splitMajorities { // a new configuration would replace the one that the old leader must roll back
			r.startWave(ctx, clients, wave{requests: requests, leader: successor, others: nemesis.Without(rest, successor)})
		}
		// The old leader must not serve a linearizable listing without the new changes. Any other listing may be stale,
		// and would only delay the round if those changes have removed the node.
		if s.failure != crashLeader && r.features.LinearizableList {
			r.startListing(ctx, clients, leader, delay)
		}
	}
	return succession(reportsLeader, r.failover, delay+listingTime)
}

// leaderSide returns the nodes that stay with a partitioned leader, starting with it: usually a minority of the voters
// and all non-voters. Voters that are about to be removed go to the other side, so that the leader has a majority of
// its new configuration.
func (r *reconfiguration) leaderSide(s membershipRace, leader string, requests []request) []string {
	rng := r.scene.Rand
	if s.aim == anyChange && !s.inherits && rng.IntN(4) == 0 {
		return []string{leader}
	}
	changes := slices.Concat(requests...)
	if s.aim != anyChange { // the random changes after the aimed ones must not leave the leader alone
		changes = changes[:min(len(changes), 2)]
	}
	staying := nemesis.Shuffled(nemesis.Without(r.runningVoters(), leader), rng)
	staying = slices.DeleteFunc(staying, func(id string) bool {
		return slices.Contains(changes, change{membership.Remove, id})
	})
	staying = staying[:min(len(staying), max(0, (len(r.config.Voters)-1)/2-1))]
	nonVoters := nemesis.Without(nemesis.IDs(r.Cluster), r.config.Voters...)
	return slices.Concat([]string{leader}, staying, nemesis.Without(nonVoters, leader))
}

// hasFollower reports whether the second node of a leader's side is a voter.
func (r *reconfiguration) hasFollower(side []string) bool {
	return len(side) > 1 && slices.Contains(r.config.Voters, side[1])
}

// awaitFollower lets the follower on a leader's side recover from the previous race. While it lags, it neither receives
// the change nor can win an election.
func (r *reconfiguration) awaitFollower(ctx context.Context, side []string) {
	if !r.hasFollower(side) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, nemesis.ElectionWait+r.failover)
	defer cancel()
	_ = r.scene.AwaitCaughtUp(ctx, side[1]) // the race still fails the leader
}
