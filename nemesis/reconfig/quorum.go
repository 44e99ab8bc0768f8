package reconfig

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

// An ExclusiveView is a View that lets a fault have the cluster to itself for a while.
type ExclusiveView interface {
	// Exclude waits until all other faults are healed, and keeps new ones from starting until release is called.
	Exclude(ctx context.Context) (release func(), err error)
	// IsClaimed reports whether another fault holds the process of a node.
	IsClaimed(node string) bool
}

// errNotObservable means that the effect of a membership change could not be tested. It says nothing about the system.
var errNotObservable = errors.New("its effect on the quorum could not be observed")

// A QuorumTest is the result of ProveQuorum.
type QuorumTest struct {
	Proof     *nemesis.QuorumProof // nil if the test failed
	Isolation nemesis.Period       // zero if no node was isolated
}

// WithQuorum returns o with the results of ProveQuorum. A change whose effect is not observable stays installed, but
// does not count as tested.
func WithQuorum(o nemesis.Outcome, test QuorumTest, err error) nemesis.Outcome {
	if o.Quorum, o.Isolation = test.Proof, test.Isolation; errors.Is(err, errNotObservable) {
		o.Untested, err = "changed the member list, but "+err.Error(), nil
	}
	return o.Unless(err)
}

func notObservable(why string) error { return fmt.Errorf("%w, because %s", errNotObservable, why) }

const (
	// serviceTime is how long a new configuration may take to serve, in addition to two failovers.
	serviceTime = 15 * time.Second
	// excludeTime is how long a proof waits for overlapping faults to be healed.
	excludeTime = 30 * time.Second
)

// decisiveQuorum returns a smallest majority of voters that would be no majority if any one addition or removal since
// before had no effect. Only an odd number of voters has one; otherwise it returns nil. The majority includes the
// leader if it can, so that no election is needed.
func decisiveQuorum(before, voters []string, leader string) []string {
	kept := nemesis.Without(voters, nemesis.Without(voters, before...)...)
	if i := slices.Index(kept, leader); i > 0 {
		kept[0], kept[i] = kept[i], kept[0]
	}
	quorum := append(nemesis.Without(voters, before...), kept...)[:len(voters)/2+1]
	if old := len(quorum) - len(nemesis.Without(quorum, before...)); 2*old > len(before) || len(voters)%2 == 0 {
		return nil
	}
	return slices.Sorted(slices.Values(quorum))
}

// CanProveQuorum returns an error that wraps errNotObservable if ProveQuorum cannot test a change of the voters.
func CanProveQuorum(s *nemesis.Scene, before, voters []string) error {
	if decisiveQuorum(before, voters, "") == nil {
		return notObservable("every majority of the new voters might also have been one without the change")
	}
	return canIsolate(s)
}

func canIsolate(s *nemesis.Scene) error {
	if _, watched := s.Service(time.Now()); !watched || nemesis.ToCut(s.Cluster) != nil {
		return notObservable("coup could not isolate nodes and watch the clients")
	}
	return nil
}

// exclude keeps other faults away until release is called.
func exclude(ctx context.Context, s *nemesis.Scene) (release func(), err error) {
	v, overlaps := s.View.(ExclusiveView)
	if !overlaps {
		return func() {}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, excludeTime)
	defer cancel()
	if release, err = v.Exclude(ctx); err != nil {
		return nil, notObservable("other faults stayed active")
	}
	return release, nil
}

// ProveQuorum verifies by its effect that the voters have changed: the cluster must serve with only a majority of the
// new voters connected. That fails if an added node has no vote, or if a removed one still has its vote. The partition
// is active in held until it has been healed, which the caller must repeat if held is not empty afterward.
//
// The result also says when nodes were isolated, which the fault should record with WithQuorum.
func ProveQuorum(ctx context.Context, s *nemesis.Scene, before, voters []string, held *nemesis.Successive) (QuorumTest,
	error) {
	var test QuorumTest
	if err := CanProveQuorum(s, before, voters); err != nil {
		return test, err
	}
	for _, id := range nemesis.Without(voters, before...) { // a node may need all of its peers in order to start
		if err := s.AwaitResponse(ctx, id); err != nil {
			return test, fmt.Errorf("the system lists %s as a voter, but it does not respond: %w", id, err)
		}
	}
	leader, _ := nemesis.CurrentLeader(ctx, s.View)
	nodes := nemesis.IDs(s.Cluster)
	proof := &nemesis.QuorumProof{Before: before, Voters: voters, Connected: decisiveQuorum(before, voters, leader)}
	var err error
	cutAt, begun := time.Now(), s.Elapsed()
	if apart := nemesis.Without(nodes, proof.Connected...); len(apart) > 0 {
		links := nemesis.IsolatingLinks(nodes, apart)
		p := &nemesis.Partition{Cluster: s.Cluster,
			Network: s.Cluster.(cluster.Partitioner), Nodes: nodes,
			Targets: apart, Links: links, Left: links}
		held.Now = p
		// Operations count from the cut on. By the end of the probes, all clients may be blocked at isolated nodes.
		if err, cutAt = p.Network.Cut(ctx, links), time.Now(); err == nil {
			proof.Probes, err = p.Become(ctx, links)
		}
	}
	if err == nil {
		err = awaitChange(ctx, s, cutAt, proof)
	}
	unhealed := held.End(ctx)
	if len(proof.Connected) < len(nodes) {
		test.Isolation = nemesis.Period{From: begun, To: s.Elapsed()}
	}
	if err = cmp.Or(unhealed, err); err == nil {
		test.Proof = proof
	}
	return test, err
}

// awaitChange waits until the cluster acknowledges a change that was invoked after the nodes of a proof were isolated.
func awaitChange(ctx context.Context, s *nemesis.Scene, since time.Time, proof *nemesis.QuorumProof) error {
	silence := fmt.Sprintf("the system lists the voters %s, but acknowledged no change while only %s were connected",
		strings.Join(proof.Voters, " "), strings.Join(proof.Connected, " "))
	failure := errors.New("the membership change had no effect on the quorum: " + silence)
	if Features(s.Cluster).JoinsOnStart { // such a system may decide by itself which members hold its data
		failure = notObservable(silence + "; it may keep its data on other members")
	}
	deadline := time.Now().Add(serviceTime + 2*cluster.TraitsOf(s.Cluster).Failover)
	for {
		now, watched := s.Service(since)
		switch recent, _ := s.Service(deadline.Add(-serviceTime / 2)); {
		case !watched:
			return notObservable("other faults may have been active")
		case now.Changed:
			return nil
		case time.Now().After(deadline) && !recent.Tried:
			return notObservable("the clients had stopped")
		case time.Now().After(deadline):
			return failure
		case !nemesis.Pause(ctx, nemesis.ProofPause/5):
			return notObservable("the fault ran out of time")
		}
	}
}
