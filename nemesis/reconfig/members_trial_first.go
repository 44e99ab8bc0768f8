package reconfig

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"coup/cluster"
	"coup/nemesis"
)

// This file tries the first node with an empty disk. That node has formed the cluster, and a mistake in the adapter can
// make it do so again. A run would report the two clusters as a violation.

const firstNodeStep = "wipe the first node"

// tryFirstNode removes the first node, empties its disk, and adds it again. An error means that the original members
// could not be restored.
func (t *trial) tryFirstNode(ctx context.Context) error {
	members := t.original
	first := &trial{reconfiguration: newReconfiguration(t.scene), report: t.report, spare: members[0]}
	if err := t.ProveWithin(ctx, trialTime+2*t.failover, first.checkInitial); err != nil {
		return err
	}
	first.original = members[1:] // the first node takes the part of their spare node
	if err := first.wipeSpare(ctx); err != nil {
		detail := cluster.SummarizeOutput(nemesis.ErrorText(err))
		t.report(TrialStep{firstNodeStep, detail, requestRemedy("remove-member")})
		return fmt.Errorf("%s is still down", first.spare)
	}
	err := first.rejoinUnlessAlone(ctx)
	if errors.Is(err, errSecondCluster) {
		t.report(TrialStep{firstNodeStep, first.spare + " formed a second cluster when it restarted with an empty disk",
			"form no cluster in the client's ready if the request has joins, nor in " + t.joinSetting()})
		return errors.New("there are two clusters")
	}
	first.step(firstNodeStep, first.spare+" has rejoined with an empty disk", err,
		"make a former member join like a new node; the field wiped of add-member can give it a new identity")
	first.original = members
	return first.restoreMembers(ctx)
}

// wipeSpare kills the spare node, which may be the leader, and empties its disk once the others have removed it.
func (t *trial) wipeSpare(ctx context.Context) error {
	if err := t.Cluster.(cluster.Killer).Kill(ctx, t.spare); err != nil {
		return err
	}
	if cluster.TraitsOf(t.Cluster).Leader { // without one, the removal fails and says why
		t.scene.AwaitLeaderOtherThan(ctx, nemesis.StartTime+2*t.failover, t.spare)
	}
	err := t.discardSpare(ctx)
	t.movable = []string{t.spare}
	return err
}

var errSecondCluster = errors.New("it formed a second cluster")

// rejoinUnlessAlone starts the wiped spare node and makes it a voter. It returns errSecondCluster if the node has
// formed a cluster instead.
func (t *trial) rejoinUnlessAlone(ctx context.Context) error {
	// A request to add the node could overtake the mistake, which a run that adds it later would then still meet.
	if !t.software.AddedFirst() && !t.features.JoinsOnStart {
		if err := t.start(ctx, t.spare); err != nil {
			return err
		}
		// Some nodes report no status until they are members, and the run must not take that for an outage.
		limit := max(farewellTime, cluster.TraitsOf(t.Cluster).Start)
		t.started = t.watchSpare(ctx, limit, func(responds bool) bool { return responds })
		t.watchSpare(ctx, farewellTime, func(bool) bool { return t.leadsItself(ctx) })
		if t.leadsItself(ctx) && t.listsOnlyItself(ctx) {
			return errSecondCluster
		}
	}
	err := t.makeVoter(ctx)
	if err != nil && t.listsOnlyItself(ctx) {
		return errSecondCluster
	}
	return err
}

// listsOnlyItself reports whether the spare node is its own only voter. One that waits to be added may say so too.
func (t *trial) listsOnlyItself(ctx context.Context) bool {
	listing, err := t.list(ctx, t.spare)
	return err == nil && slices.Equal(listing.Listed.Voters, []string{t.spare})
}

// leadsItself reports whether the spare node claims to be the leader.
func (t *trial) leadsItself(ctx context.Context) bool {
	status, err := t.scene.Status(ctx, t.spare)
	return err == nil && status.Leader == t.spare
}
