package reconfig

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"

	"coup/cluster"
	"coup/internal/faultspec"
	"coup/nemesis"
	"coup/nemesis/primitive"
)

// OldCopy restarts one node on an older copy of its files. According to that copy the node is a member, but it has
// forgotten its later votes and acknowledgments. To make that safe, the node is removed from the cluster while it is
// dead. Any election or commit under the old configuration needs a majority of that configuration, and every such
// majority includes a node that knows of the removal.
var OldCopy = nemesis.Fault{
	Name:    "old-copy",
	Summary: "kill one node, remove it from the members, and restart it from an older copy of its files; it rejoins later",
	Details: "With the old copy, the node believes that it is still a member. It may vote twice in one term, or lack " +
		"committed entries that it had acknowledged. Raft does not tolerate this in a voter, so the node is removed before " +
		"it restarts. It may exit or keep running, but responses to clients must remain correct. Later, it rejoins with an " +
		"empty disk. The check is stricter for raftnode: the node must discover that it was removed, stay passive, and " +
		"rejoin with the files that it has.",
	Effect: nemesis.MayExit(faultspec.FilesModified),
	Class:  nemesis.ClassOther, Groups: []string{"corruption"}, OnRequest: true, KeepsQuorum: true, Minimum: 3, RealNodes: true,
	Patience: 3 * nemesis.StartTime, Systems: "raftnode, etcd, nats, hashicorp",
	Uses:     []nemesis.Ability{ToChangeMembers(false), nemesis.ToWriteDisks, nemesis.ToGrow, nemesis.ToStop},
	Evidence: []nemesis.Evidence{nemesis.OfDeath, nemesis.OfDamage, nemesis.OfMembers},
	Proof: "before the node restarts, a majority reports its removal, and its files match the copy and differ from " +
		"their previous contents; after healing, the original membership is restored",
	Takes: []nemesis.Resource{memberList},
	Suits: primitive.CopiesDisks("old-copy"),
	Do: func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
		if own := nemesis.SystemDamages(s.Cluster); own != nil {
			return own.OldCopy(ctx, s)
		}
		eligible := nemesis.Serving(s.View, s.Cluster)
		if RejoinsEmpty(API(s.Cluster)) {
			eligible = nemesis.Without(eligible, s.Leader) // a removed leader would exit before the others learn of its removal
		}
		node, err := s.Victim(eligible, nemesis.TheProcess, nemesis.TheMembership)
		if err == nil {
			err = s.AwaitResponse(ctx, node) // a process that has just started does not handle SIGTERM yet
		}
		if err != nil {
			return nil, nemesis.Skipped(err)
		}
		o := &outdated{Cluster: s.Cluster, scene: s, disk: s.Cluster.(cluster.DiskCopier),
			node: node}
		outcome := nemesis.Outcome{Result: nemesis.ResultInstalled, Targets: []string{node}}
		copied, err := o.copy(ctx)
		if err != nil {
			return o, outcome.Unless(err)
		}
		removed, outcome := changeMembers(ctx, s, func([]string, string, nemesis.Rand) Change {
			return Change{Remove: []string{node}, Wipe: true, Stay: true}
		})
		if outcome.Result != nemesis.ResultInstalled {
			return removed, outcome
		}
		o.removed, o.stays = removed.(*heldChange), true
		err = o.setBack(ctx, copied, &outcome)
		return o, outcome.Unless(err)
	},
}

// outdated is an active old-copy fault: a removed node that runs on a copy of its files from when it was a member.
type outdated struct {
	nemesis.Executor
	scene   *nemesis.Scene
	disk    cluster.DiskCopier
	node    string
	removed *heldChange // nil until the node has been removed
	stays   bool        // the node and its old disk have not been deleted yet
	damage  *nemesis.Damage
}

// copy stops the node, copies its disk, and restarts it. It returns the digest of the copy.
func (o *outdated) copy(ctx context.Context) (digest string, err error) {
	if _, _, err = primitive.StopNode(ctx, o.Cluster, o.node); err != nil {
		return "", err
	}
	if digest, err = o.digest(ctx); err != nil {
		return "", err
	}
	if err = errors.Join(o.disk.Copy(ctx, o.node), o.Revive(ctx, o.node)); err != nil {
		return "", err
	}
	if err = o.scene.AwaitCaughtUp(ctx, o.node); err != nil {
		return "", err
	}
	nemesis.Pause(ctx, nemesis.ObserveTime) // let the node acknowledge writes that the copy lacks
	return digest, nil
}

// setBack restores the copy and starts the dead node on it.
func (o *outdated) setBack(ctx context.Context, copied string, outcome *nemesis.Outcome) (err error) {
	if outcome.Processes, err = o.InState(ctx, outcome.Targets, "dead"); err != nil {
		return err
	}
	d := &nemesis.Damage{What: "all files restored from an older copy", Holds: "the node's data at the time of the copy"}
	if d.Before, err = o.digest(ctx); err != nil {
		return err
	}
	if err = o.disk.PutBack(ctx, o.node); err != nil {
		return err
	}
	switch d.After, err = o.digest(ctx); {
	case err != nil:
		return err
	case d.After != copied:
		return fmt.Errorf("the disk of %s does not hold the copy", o.node)
	case d.After == d.Before:
		return fmt.Errorf("the copy of %s is the same as its latest files", o.node)
	}
	outcome.Damage, o.damage = d, d
	o.disk.ExpectExit(o.node, cluster.AnyExit)
	return o.removed.endKill(func() error { return o.disk.Restart(ctx, o.node) })
}

// digest returns the SHA-256 of the names and contents of all of the node's files. The node must be dead.
func (o *outdated) digest(ctx context.Context) (string, error) {
	sizes, err := o.disk.Sizes(ctx, o.node)
	if err != nil {
		return "", err
	}
	sum := sha256.New()
	for _, name := range slices.Sorted(maps.Keys(sizes)) {
		content, err := o.disk.File(ctx, o.node, name)
		if err != nil {
			return "", err
		}
		fmt.Fprintf(sum, "%q %s\n", name, primitive.DigestOf(primitive.TrimZeros(content)))
	}
	return fmt.Sprintf("%x", sum.Sum(nil)), nil
}

// Heal implements Installed.
func (o *outdated) Heal(ctx context.Context) nemesis.Outcome {
	ctx = context.WithoutCancel(ctx)
	outcome := nemesis.Outcome{Result: nemesis.ResultHealed, Targets: []string{o.node}}
	if o.removed == nil {
		err := o.Revive(ctx, o.node)
		if err == nil {
			outcome.Processes, err = o.InState(ctx, outcome.Targets, "running")
		}
		return outcome.Unless(err)
	}
	if o.damage != nil && o.damage.Came == "" {
		reported := *o.damage
		reported.Came, o.damage = "the node is running", &reported
		if state, err := o.Process(ctx, o.node); err == nil && state.State == "dead" {
			reported.Came = "the node exited: " + cluster.SummarizeOutput(o.disk.ExitLine(o.node))
		}
	}
	if o.stays {
		if err := o.removed.r.wipe(ctx, o.node); err != nil {
			return outcome.Unless(err)
		}
		o.disk.ExpectExit(o.node, "")
		o.stays = false
	}
	outcome = o.removed.Heal(ctx)
	outcome.Damage = o.damage
	return outcome
}
