package primitive

import (
	"cmp"
	"context"

	"coup/cluster"
	"coup/nemesis"
)

// A Journal records the kills, pauses and partitions of a fault that is not a script, each with its own times and
// proof. It is not safe for concurrent use.
type Journal struct {
	Scene   *nemesis.Scene
	actions []*nemesis.ScriptAction
}

// The faults whose evidence the actions of a [Journal] have.
const (
	LikeKill      = "kill-node"
	LikePause     = "pause"
	LikePartition = "split"
)

// Record calls inject, which acts like a single fault. Healing the first result, unless that is nil, ends the action.
func (j *Journal) Record(like string, inject func() (nemesis.Installed, nemesis.Outcome)) (nemesis.Installed,
	nemesis.Outcome) {
	a := &nemesis.ScriptAction{Heal: nemesis.Event{Fault: like, Phase: nemesis.Heal},
		Install: nemesis.Event{Fault: like, Phase: nemesis.Install, Start: j.Scene.Elapsed()}}
	active, outcome := inject()
	a.Install.End = j.Scene.Elapsed()
	a.Install.Outcome = outcome
	j.actions = append(j.actions, a)
	if active == nil {
		return nil, outcome
	}
	return journaled{active, j.Scene, a}, outcome
}

// Kill kills a node.
func (j *Journal) Kill(ctx context.Context, node string) (nemesis.Installed, nemesis.Outcome) {
	return j.Record(LikeKill, func() (nemesis.Installed, nemesis.Outcome) {
		return killTargets(ctx, j.Scene.Cluster, []string{node})
	})
}

// Cut cuts some links of a node.
func (j *Journal) Cut(ctx context.Context, node string, links []cluster.Link) (nemesis.Installed, nemesis.Outcome) {
	return j.Record(LikePartition, func() (nemesis.Installed, nemesis.Outcome) {
		return nemesis.CutLinks(ctx, j.Scene.Cluster, []string{node}, links)
	})
}

// Parts returns the actions so far, for [nemesis.Outcome.Parts].
func (j *Journal) Parts() (parts []nemesis.ScriptAction) {
	for _, a := range j.actions {
		parts = append(parts, *a)
	}
	return parts
}

// journaled is an active fault whose healing is recorded.
type journaled struct {
	active nemesis.Installed
	scene  *nemesis.Scene
	action *nemesis.ScriptAction
}

// Heal implements Installed.
func (j journaled) Heal(ctx context.Context) nemesis.Outcome {
	heal := &j.action.Heal
	if heal.Result != nemesis.ResultHealed {
		heal.Start = cmp.Or(heal.Start, j.scene.Elapsed())
		heal.Outcome = j.active.Heal(ctx)
		heal.End = j.scene.Elapsed()
	}
	return heal.Outcome
}
