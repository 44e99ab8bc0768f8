package primitive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"coup/cluster"
	"coup/internal/faultspec"
	"coup/nemesis"
)

func flippedBits(content []byte, rng nemesis.Rand) ([]byte, string) {
	changed := slices.Clone(content)
	var places []string
	for range 1 + rng.IntN(8) {
		at, bit := rng.IntN(len(content)), rng.IntN(8)
		changed[at] ^= 1 << bit
		places = append(places, fmt.Sprintf("%d.%d", at, bit))
	}
	return changed, "flipped bits (offset.bit): " + strings.Join(places, " ")
}

func truncation(content []byte, rng nemesis.Rand) ([]byte, string) {
	left := rng.IntN(len(content))
	return slices.Clone(content[:left]), fmt.Sprintf("truncated from %d to %d bytes", len(content), left)
}

// corruptingAtRest fills in f so that it kills one node, corrupts one of its files, and restarts it. A replicated log
// cannot survive arbitrary data loss, so the other nodes must first hold everything that was acknowledged, and no other
// fault may be active.
func corruptingAtRest(how nemesis.Spoil, f nemesis.Fault) nemesis.Fault {
	f.Effect = nemesis.MayExit(faultspec.FilesModified)
	f.Class, f.Groups, f.OnRequest, f.KeepsQuorum = nemesis.ClassOther, []string{"corruption"}, true, true
	f.Minimum, f.RealNodes, f.Uses = 3, true, []nemesis.Ability{nemesis.ToWriteDisks, nemesis.ToKill}
	f.Evidence = []nemesis.Evidence{nemesis.OfDeath, nemesis.OfDamage}
	f.Details = "Before the file is corrupted, the other nodes hold every acknowledged write. The node may either " +
		"refuse to start or keep running, but responses to clients must remain correct. Healing restores the node's files " +
		"to their state before the corruption. The leader is restarted first, because it may rely on data that the node " +
		"loses in that rollback. If electing another leader is slow (`failover`), the leader is never the target, because " +
		"it could lead again without the data that it lost. " + strictHandling
	f.Proof = "the file's digest and the node's reaction; after healing, the node is running and has caught up"
	f.Suits = CopiesDisks(f.Name)
	f.Do = func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
		if own := nemesis.SystemDamages(s.Cluster); own != nil {
			return own.Spoil(ctx, s, how)
		}
		eligible := nemesis.Serving(s.View, s.Cluster)
		// with slow failover, the leader could stay in office despite its lost data
		if cluster.TraitsOf(s.Cluster).Failover > 0 {
			eligible = nemesis.Without(eligible, s.Leader)
		}
		node, err := s.Victim(eligible, nemesis.TheProcess, nemesis.TheMembership)
		if err != nil {
			return nil, nemesis.Skipped(err)
		}
		d := &damaged{Cluster: s.Cluster, scene: s, disk: s.Cluster.(cluster.DiskCopier),
			node: node}
		outcome := nemesis.Outcome{Result: nemesis.ResultInstalled, Targets: []string{node}}
		down, after, err := KillNodes(ctx, s.Cluster, outcome.Targets)
		if outcome.Processes = after; err == nil {
			if err := d.agree(ctx); err != nil && down.Heal(ctx).Result == nemesis.ResultHealed {
				return nil, nemesis.Skipped(fmt.Errorf("the other nodes do not have every acknowledged write: %w", err))
			}
			err = d.install(ctx, how, &outcome)
		}
		return d, outcome.Unless(err)
	}
	return f
}

// strictHandling describes to users how raftnode must handle corrupted files.
const strictHandling = "The check is stricter for raftnode: coup parses the files as a node does, " +
	"so it knows the required " +
	"outcome. If the hard state, the end of the log or the end of a snapshot is corrupted, the node must refuse to " +
	"start, and starting is a violation. If anything else is corrupted, the node may start, and exits when it reads the " +
	"corrupted data. The node is then removed, and rejoins with an empty disk."

// CopiesDisks returns a Suits function that rejects environments that cannot copy disks, unless the system has its own
// implementation of the fault.
func CopiesDisks(fault string) func(cluster.Cluster) error {
	return func(c cluster.Cluster) error {
		if _, ok := c.(cluster.DiskCopier); !ok && nemesis.SystemDamages(c) == nil {
			return fmt.Errorf("%s needs to copy disks, which the %s environment cannot do", fault, c.Environment())
		}
		return nil
	}
}

// damaged is an active corruption fault: a node that was restarted on a corrupted file.
type damaged struct {
	nemesis.Executor
	scene  *nemesis.Scene
	disk   cluster.DiskCopier
	node   string
	damage *nemesis.Damage // nil until the corruption has been chosen
	copied bool            // a copy of the intact disk exists
	anew   bool            // no leader relies on what the node acknowledged after the corruption
}

func (d *damaged) install(ctx context.Context, how nemesis.Spoil, o *nemesis.Outcome) (err error) {
	if err := d.disk.Copy(ctx, d.node); err != nil {
		return err
	}
	d.copied = true
	var content []byte
	if content, d.damage, err = d.corruptFile(ctx, how); err != nil {
		return err
	}
	o.Damage = d.damage
	d.disk.ExpectExit(d.node, cluster.AnyExit)
	if err := d.disk.Overwrite(ctx, d.node, d.damage.File, content); err != nil {
		return err
	}
	return d.disk.Restart(ctx, d.node)
}

// corruptFile picks a random file and corrupts the part of it that holds data. It ignores trailing zeros, because
// stores preallocate their files.
func (d *damaged) corruptFile(ctx context.Context, how nemesis.Spoil) (changed []byte, did *nemesis.Damage, err error) {
	sizes, err := d.disk.Sizes(ctx, d.node)
	if err != nil {
		return nil, nil, err
	}
	for _, name := range nemesis.Shuffled(slices.Sorted(maps.Keys(sizes)), d.scene.Rand) {
		if sizes[name] == 0 {
			continue
		}
		content, err := d.disk.File(ctx, d.node, name)
		if err != nil {
			return nil, nil, err
		}
		part := TrimZeros(content)
		if len(part) == 0 {
			continue
		}
		changed, what := how(part, d.scene.Rand)
		did = &nemesis.Damage{File: name, What: what, Before: DigestOf(part), After: DigestOf(changed),
			Holds: "its previous contents, except for the corruption"}
		if len(changed) == len(part) {
			copy(content, changed) // in place, because the untouched trailing zeros use no memory yet
			changed = content
		}
		return changed, did, nil
	}
	return nil, nil, errors.New("the node has no data file to corrupt")
}

// TrimZeros returns content without its trailing zeros, of which there may be many.
func TrimZeros(content []byte) []byte {
	var zeros [4096]byte
	for bytes.HasSuffix(content, zeros[:]) {
		content = content[:len(content)-len(zeros)]
	}
	return bytes.TrimRight(content, "\x00")
}

// agree waits until all other nodes know a leader and hold everything that was acknowledged. After that, the node can
// safely lose data: no majority lacks that data, and no candidate requests a vote in a term in which the node may have
// voted.
func (d *damaged) agree(ctx context.Context) error {
	return d.Each(nemesis.Without(nemesis.IDs(d.Cluster), d.node),
		func(id string) error { return d.scene.AwaitCaughtUp(ctx, id) })
}

// reaction describes how the node reacted to the corrupted file.
func (d *damaged) reaction(ctx context.Context) string {
	if state, err := d.Process(ctx, d.node); err == nil && state.State == "dead" {
		return "the node exited: " + cluster.SummarizeOutput(d.disk.ExitLine(d.node))
	}
	ctx, cancel := context.WithTimeout(ctx, nemesis.ObserveTime)
	defer cancel()
	if d.scene.AwaitCaughtUp(ctx, d.node) != nil {
		return "the node is running, but has not caught up"
	}
	return "the node is running and has caught up"
}

// Heal implements Installed. Each step has its own timeout.
func (d *damaged) Heal(ctx context.Context) nemesis.Outcome {
	ctx = context.WithoutCancel(ctx)
	if d.damage != nil && d.damage.Came == "" {
		reported := *d.damage
		reported.Came, d.damage = d.reaction(ctx), &reported
	}
	outcome := nemesis.Outcome{Result: nemesis.ResultHealed, Targets: []string{d.node}, Damage: d.damage}
	err := d.restore(ctx)
	if err == nil {
		d.disk.ExpectExit(d.node, "") // the files are intact again, so the node must start
		err = d.Revive(ctx, d.node)
	}
	if err == nil {
		err = d.scene.AwaitCaughtUp(ctx, d.node)
	}
	if err == nil {
		outcome.Processes, err = d.InState(ctx, outcome.Targets, "running")
	}
	return outcome.Unless(err)
}

// restore replaces the disk with the copy made before the corruption.
func (d *damaged) restore(ctx context.Context) error {
	if !d.copied {
		return nil
	}
	if _, _, err := KillNodes(ctx, d.Cluster, []string{d.node}); err != nil {
		return err
	}
	if !d.anew {
		// The current leader relies on what the node has acknowledged, but a newly elected one does not, so restart it.
		leaders := nemesis.Without(d.scene.View.Leaders(ctx), d.node)
		if len(leaders) == 0 {
			leaders = nemesis.Without(nemesis.IDs(d.Cluster), d.node)
		}
		down, _, err := KillNodes(ctx, d.Cluster, leaders)
		if back := down.Heal(ctx); back.Result != nemesis.ResultHealed {
			return errors.Join(err, fmt.Errorf("%v: %s", back.Targets, back.Reason))
		}
		d.anew = err == nil
	}
	if err := d.agree(ctx); err != nil {
		return err
	}
	err := d.disk.PutBack(ctx, d.node)
	d.copied = err != nil
	return err
}

// Corruptions lists the faults that damage a file of a dead node.
var Corruptions = []nemesis.Fault{
	corruptingAtRest(flippedBits,
		nemesis.Fault{Name: "flip-bits", Summary: "kill one node, flip up to eight bits in one of its files, and restart it"}),
	corruptingAtRest(truncation,
		nemesis.Fault{Name: "truncate-file", Summary: "kill one node, truncate one of its files, and restart it"}),
}
