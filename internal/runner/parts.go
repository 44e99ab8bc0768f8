package runner

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"coup/checker"
	"coup/nemesis"
)

// partsLed returns the sorted names of the shards that have their own leader. It is empty if one node leads all data.
func partsLed(round []checker.Observation) (parts []string) {
	for _, o := range round {
		if o.Role == roleLeader {
			parts = append(parts, o.Of...)
		}
	}
	slices.Sort(parts)
	return slices.Compact(parts)
}

// leadersOf returns the nodes that claim to lead a shard, with the highest term last.
func leadersOf(round []checker.Observation, part string) []string {
	return leaders(slices.DeleteFunc(slices.Clone(round),
		func(o checker.Observation) bool { return !slices.Contains(o.Of, part) }))
}

// quarrel returns a message about a shard with several leaders or a node that follows no current leader, or "" if there
// is neither.
func quarrel(round []checker.Observation, parts []string) string {
	for _, part := range parts {
		if all := leadersOf(round, part); len(all) > 1 {
			return fmt.Sprintf("%s lead %s", strings.Join(all, " and "), part)
		}
	}
	for _, o := range round {
		if !slices.Contains(leaders(round), o.Leader) {
			return fmt.Sprintf("%s does not follow a current leader", o.Node)
		}
	}
	return ""
}

// A partView is one fault's View of a system in which each shard may have its own leader. The fault sees the leaders of
// one shard only, for its whole duration. Successive faults get successive shards.
type partView struct {
	*realtime
	turn int

	mu   sync.Mutex
	part string // the shard; empty until the nodes have reported one
}

var _ interface {
	nemesis.View
	nemesis.Observer
} = (*partView)(nil)

// Leaders implements nemesis.View.
func (v *partView) Leaders(ctx context.Context) []string {
	round := v.queryStatuses(ctx)
	v.mu.Lock()
	defer v.mu.Unlock()
	if parts := partsLed(round); v.part == "" && len(parts) > 0 {
		v.part = parts[v.turn%len(parts)]
	}
	if v.part == "" {
		return leaders(round)
	}
	return leadersOf(round, v.part)
}

// Part returns the fault's shard, or "" if one node leads all data.
func (v *partView) Part() string {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.part
}
