package reconfig

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"coup/nemesis"
	"coup/nemesis/liveness"
)

// This file proves that the spare node of a trial has rejoined. A listing does not show that: a node whose Raft engine
// has shut down may be listed as a voter, and still respond to requests for its status.

// rejoin makes the removed spare node a voter again, and describes the result. disk says what the node starts from.
func (t *trial) rejoin(ctx context.Context, disk string) (detail string, err error) {
	detail = t.spare + " has rejoined with " + disk
	before := t.scene.Committed(ctx)
	if err := t.makeVoter(ctx); err != nil {
		return "", err
	}
	if t.scene.Committed(ctx) > before { // it has caught up with the change that added it
		return detail, nil
	}
	if err := t.proveVote(ctx); !errors.Is(err, errNotObservable) {
		return detail, err
	}
	return t.spare + " is listed again; report the log index in applied to show that it follows the leader", nil
}

// proveVote partitions the leader from a smallest majority with the spare node, which must then elect another.
func (t *trial) proveVote(ctx context.Context) error {
	scene := *t.scene
	scene.Leader, _ = nemesis.CurrentLeader(ctx, scene.View)
	if scene.Leader == t.spare {
		return nil
	}
	if scene.Leader == "" || t.features.JoinsOnStart || nemesis.ToCut(t.Cluster) != nil ||
		!liveness.UsesConsensus(ctx, &scene) {
		return errNotObservable
	}
	followers := nemesis.Without(t.original, scene.Leader)
	majority := append(slices.Clone(followers[:(len(t.original)+1)/2]), t.spare)
	apart := nemesis.Without(t.original, majority...)
	partition, cut := nemesis.CutLinks(ctx, t.Cluster, apart, nemesis.Between(apart, majority))
	var failure error
	if cut.Result != nemesis.ResultInstalled {
		failure = errNotObservable
	} else if scene.AwaitLeaderOtherThan(ctx, nemesis.StartTime+2*t.failover, apart...) == "" {
		failure = fmt.Errorf("it does not vote: %s elected no leader", strings.Join(majority, ", "))
	}
	t.unhealed = (&nemesis.Successive{Now: partition}).End(ctx)
	return cmp.Or(t.unhealed, failure)
}
