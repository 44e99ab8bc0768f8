package runner

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"coup/checker/record"
	"coup/nemesis"
)

// ledShards returns the sorted names of the shards that have their own leader. It is empty if one node leads all data.
func ledShards(round []record.Observation) (shards []string) {
	for _, o := range round {
		if o.Role == roleLeader {
			shards = append(shards, o.Of...)
		}
	}
	slices.Sort(shards)
	return slices.Compact(shards)
}

// leadersOf returns the nodes that claim to lead a shard, with the highest term last.
func leadersOf(round []record.Observation, shard string) []string {
	return leaders(slices.DeleteFunc(slices.Clone(round),
		func(o record.Observation) bool { return !slices.Contains(o.Of, shard) }))
}

// shardDisagreement returns a message about a shard with several leaders or a node that follows no current leader, or
// "" if there is neither.
func shardDisagreement(round []record.Observation, shards []string) shortfall {
	for _, shard := range shards {
		if all := leadersOf(round, shard); len(all) > 1 {
			return shortfall{fmt.Sprintf("%s lead %s", strings.Join(all, " and "), shard), all}
		}
	}
	for _, o := range round {
		if !slices.Contains(leaders(round), o.Leader) {
			return shortfall{o.Node + " does not follow a current leader", []string{o.Node}}
		}
	}
	return shortfall{}
}

// A shardView is one fault's View of a system in which each shard may have its own leader. The fault sees the leaders
// of one shard only, for its whole duration. Successive faults get successive shards.
type shardView struct {
	*realtime
	turn int

	mu    sync.Mutex
	shard string // the shard; empty until the nodes have reported one
}

var _ interface {
	nemesis.View
	nemesis.Observer
} = (*shardView)(nil)

// Leaders implements nemesis.View.
func (v *shardView) Leaders(ctx context.Context) []string {
	round := v.queryStatuses(ctx)
	v.mu.Lock()
	defer v.mu.Unlock()
	if shards := ledShards(round); v.shard == "" && len(shards) > 0 {
		v.shard = shards[v.turn%len(shards)]
	}
	if v.shard == "" {
		return leaders(round)
	}
	return leadersOf(round, v.shard)
}

// Shard returns the fault's shard, or "" if one node leads all data.
func (v *shardView) Shard() string {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.shard
}
