package faults

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"coup/cluster"
	"coup/nemesis"
	"coup/nemesis/primitive"
	"coup/nemesis/reconfig"
	"coup/raftnode/api"
	"coup/raftnode/store"
)

const (
	// restTime is how long a node may take to react to its changed files. A removed node learns of its removal by
	// querying the others a few times, a second apart.
	restTime = 12 * time.Second
	// mostDraws is the number of attempts to find a corruption that the node must detect.
	mostDraws = 20
	// corruption appears in the last log line of a node that rejects corrupted files.
	corruption = "corruption in"
)

// damages returns raftnode's implementation of the corruption faults, or nil if c cannot use it.
func damages(c cluster.Cluster) *nemesis.Damages {
	if _, grows := c.(cluster.Grower); !grows || !cluster.TraitsOf(c).AdminAPI {
		return nil
	}
	return &nemesis.Damages{Spoil: atRest, OldCopy: oldCopy}
}

// atRest corrupts a file of one node while it is dead, and restarts the node. The node must reject corruption that it
// can detect, and its disk is then considered lost. The fault never injects corruption that is indistinguishable from a
// write torn by a crash, because the node would silently lose acknowledged state, as with oldCopy.
func atRest(ctx context.Context, scene *nemesis.Scene, how nemesis.Spoil) (nemesis.Installed, nemesis.Outcome) {
	r, err := newFileFault(ctx, scene)
	if err != nil {
		return nil, nemesis.Skipped(err)
	}
	outcome := nemesis.Outcome{Result: nemesis.ResultInstalled, Targets: r.targets()}
	err = r.corruptFile(ctx, how, scene.Rand, &outcome)
	emptied := false
	// The disk is lost, so remove the node, wipe its disk, and let it rejoin.
	rejoin := func(ctx context.Context, _ *nemesis.Outcome) error {
		if emptied {
			return nil
		}
		_, _, err := primitive.KillNodes(ctx, r.Cluster, r.targets())
		if err == nil {
			_, err = r.held.Expel(ctx, r.targets(), r.targets())
		}
		if err == nil {
			err = r.held.Wipe(ctx, r.node)
		}
		emptied = err == nil
		return err
	}
	return nemesis.Compose(scene.Cluster, nemesis.Cleanup{By: r.Executor, Undo: rejoin}, r.held).
		Tells(func(*nemesis.Outcome) { r.disks.ExpectExit(r.node, "") }), outcome.Unless(err)
}

// fileFault is an active fault that changes the files of a dead node.
type fileFault struct {
	adminSession
	held  *reconfig.Held
	disks cluster.DiskAccess
	node  string
	half  bool // the disk holds a mix of two copies, on which no node can start
}

// newFileFault picks the target node.
func newFileFault(ctx context.Context, s *nemesis.Scene) (*fileFault, error) {
	held, err := holdMembers(ctx, s)
	if err != nil {
		return nil, err
	}
	node := s.Leader
	if s.Rand.IntN(2) == 0 {
		node = nemesis.AFollower(s)[0]
	}
	disks := s.Cluster.(cluster.DiskAccess)
	return &fileFault{raftnodes: raftnodesOf(s.Cluster), held: held, disks: disks, node: node}, nil
}

func (r *fileFault) targets() []string { return []string{r.node} }

// corruptFile corrupts one of the node's files, restarts the node, and records its reaction.
func (s *fileFault) corruptFile(ctx context.Context, how nemesis.Spoil, rng nemesis.Rand,
	outcome *nemesis.Outcome) (err error) {
	if _, outcome.Processes, err = primitive.KillNodes(ctx, s.Cluster, s.targets()); err != nil {
		return err
	}
	files, err := s.disks.Files(ctx, s.node)
	if err != nil {
		return err
	}
	change, content, found, err := damage(how, files, rng)
	if err != nil {
		return err
	}
	outcome.Damage = change
	s.disks.ExpectExit(s.node, corruption)
	if err := s.disks.Overwrite(ctx, s.node, change.File, content); err != nil {
		return err
	}
	files[change.File] = content
	if err := s.holds(ctx, files); err != nil {
		return err
	}
	if err := s.disks.Restart(ctx, s.node); err != nil {
		return err
	}
	change.Came, outcome.Breach, err = s.awaitReaction(ctx, found)
	return err
}

// exitLine waits for the log line that explains a node's exit. It may arrive shortly after the process has died.
func (m raftnodes) exitLine(ctx context.Context, node string) (words string, err error) {
	err = m.Prove(ctx, func(context.Context) error {
		if words = m.Cluster.(cluster.ExitExplainer).ExitLine(node); words == "" {
			return fmt.Errorf("the log of %s does not end with the expected error", node)
		}
		return nil
	})
	return words, err
}

// holds checks that the node's disk has exactly these files.
func (r *fileFault) holds(ctx context.Context, want map[string][]byte) error {
	files, err := r.disks.Files(ctx, r.node)
	if err == nil && !maps.EqualFunc(files, want, bytes.Equal) {
		err = fmt.Errorf("the disk of %s does not hold the written files", r.node)
	}
	return err
}

// damage picks a random corruption that the node must detect. If it finds none, it returns a harmless one.
func damage(how nemesis.Spoil, files map[string][]byte,
	rng nemesis.Rand) (d *nemesis.Damage, content []byte, found store.Examination, err error) {
	before, err := examine(files)
	if err == nil {
		err = errors.Join(before.Damage, before.Latent)
	}
	if err != nil {
		return nil, nil, found, fmt.Errorf("the files were already corrupt: %w", err)
	}
	var names []string
	for name, content := range files {
		if len(content) > 0 && isData(name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	if len(names) == 0 {
		return nil, nil, found, errors.New("the node has no data file to corrupt")
	}
	for range mostDraws {
		name := names[rng.IntN(len(names))]
		changed, what := how(files[name], rng)
		spoilt := maps.Clone(files)
		spoilt[name] = changed
		now, err := examine(spoilt)
		if err != nil {
			return nil, nil, found, err
		}
		drawn := &nemesis.Damage{
			File: name, What: what, Before: primitive.DigestOf(files[name]), After: primitive.DigestOf(changed),
		}
		var corrupt *store.CorruptionError
		switch {
		case drawn.Before == drawn.After:
		case errors.As(now.Damage, &corrupt):
			drawn.Holds = "corruption that must prevent a start: " + corrupt.What
			return drawn, changed, now, nil
		case errors.As(now.Latent, &corrupt):
			drawn.Holds = "corruption that a node detects when it reads the data: " + corrupt.What
			return drawn, changed, now, nil
		case now.Digest == before.Digest && d == nil:
			drawn.Holds = "the same data as before: the corrupted part is never read"
			d, content, found = drawn, changed, now
		}
	}
	if d == nil {
		return nil, nil, found, errors.New("none of the attempted corruptions is detectable by a node")
	}
	return d, content, found, nil
}

// examine reads a store's files. Tests replace it.
var examine = store.Examine

// isData reports whether a file of the store holds data.
func isData(name string) bool {
	return strings.HasSuffix(name, ".sst") || strings.HasSuffix(name, ".log") || strings.HasSuffix(name, ".blob") ||
		strings.HasPrefix(name, "MANIFEST-")
}

// awaitReaction waits until the node has reacted to its files, and describes the reaction. breach is set if the
// reaction is a violation.
func (s *fileFault) awaitReaction(ctx context.Context, found store.Examination) (came, breach string, err error) {
	err = s.ProveWithin(ctx, restTime, func(ctx context.Context) error {
		state, err := s.disks.Process(ctx, s.node)
		if err != nil {
			return err
		}
		if state.State == "dead" {
			if came = s.disks.ExitLine(s.node); came == "" {
				return fmt.Errorf("%s has exited without reporting corruption", s.node)
			}
			if found.Digest != "" {
				return fmt.Errorf("%s has exited, although its files hold the same data as before: %s", s.node, came)
			}
			return nil
		}
		now, err := s.status(ctx, s.node)
		switch {
		case err != nil:
			return err
		case now.Phase == "":
			return fmt.Errorf("%s has not started yet", s.node)
		case found.Damage != nil:
			breach = fmt.Sprintf("%s started as %s on corrupted files, but must refuse to start: %v", s.node,
				now.Phase, found.Damage)
			came = "the node started despite the corruption"
			return nil
		}
		// The node may still exit, which is also correct.
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		return s.caughtUp(ctx, s.targets())
	})
	switch {
	case err != nil || came != "":
		return came, breach, err
	case found.Latent == nil:
		return "the node is running and has caught up", "", nil
	}
	// Taking a snapshot reads the whole state, including the corrupted part.
	if err := s.tryNodes(func(nodes operator, _ string) error {
		_, err := nodes.TakeSnapshot(ctx, s.node)
		return err
	}); err == nil {
		return "the node is running, and took a snapshot without reading the corrupted data", "", nil
	}
	if came, err = s.exitLine(ctx, s.node); err != nil {
		came = "the node is running and has caught up, but did not take a snapshot"
	}
	return came, "", nil
}

// oldCopy removes one node and restarts it on an older copy of its files. The node must learn that it was removed and
// stay passive. On healing it rejoins with that data.
func oldCopy(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
	o, err := newFileFault(ctx, s)
	if err != nil {
		return nil, nemesis.Skipped(err)
	}
	outcome := nemesis.Outcome{Result: nemesis.ResultInstalled, Targets: o.targets()}
	err = o.outdate(ctx, &outcome)
	revive := func(ctx context.Context, _ *nemesis.Outcome) error {
		if o.half {
			err := o.held.Wipe(ctx, o.node)
			o.half = err != nil
			return err
		}
		if !slices.Contains(nemesis.IDs(o.Cluster), o.node) { // an earlier attempt has wiped it
			return nil
		}
		return o.Revive(ctx, o.node)
	}
	// The node rejoins with its old data, so it must catch up.
	catchUp := func(ctx context.Context, _ *nemesis.Outcome) error { return o.caughtUp(ctx, o.targets()) }
	restored := nemesis.Compose(s.Cluster).Then(revive)
	restored.Parts = append(restored.Parts, o.held)
	return restored.Then(catchUp), outcome.Unless(err)
}

// minOutdatedEntries is the minimum number of log entries by which the copy must be outdated.
const minOutdatedEntries = 10

// outdate copies the node's files, lets it make progress, removes it, and restarts it on the copy.
func (o *fileFault) outdate(ctx context.Context, outcome *nemesis.Outcome) error {
	down, _, err := primitive.StopNode(ctx, o.Cluster, o.node)
	if err != nil {
		return err
	}
	copied, err := o.disks.Files(ctx, o.node)
	if err != nil {
		return err
	}
	if back := down.Heal(ctx); back.Result != nemesis.ResultHealed {
		return fmt.Errorf("%v: %s", back.Targets, back.Reason)
	}
	if err := o.caughtUp(ctx, o.targets()); err != nil {
		return err
	}
	began, err := o.status(ctx, o.node)
	if err != nil {
		return err
	}
	var was api.Status
	err = o.Prove(ctx, func(ctx context.Context) (err error) {
		if was, err = o.status(ctx, o.node); err == nil && was.LastIndex < began.LastIndex+minOutdatedEntries {
			err = fmt.Errorf("the log has not grown since %s was copied at entry %d", o.node, began.LastIndex)
		}
		return err
	})
	if err != nil {
		return err
	}
	if _, _, err = primitive.KillNodes(ctx, o.Cluster, o.targets()); err != nil {
		return err
	}
	if outcome.Members, err = o.held.Expel(ctx, o.targets(), o.targets()); err != nil {
		return err
	}
	if outcome.Damage, err = o.restoreOldCopy(ctx, copied); err != nil {
		return err
	}
	if err := o.disks.Restart(ctx, o.node); err != nil {
		return err
	}
	var now api.Status
	err = o.ProveWithin(ctx, restTime, func(ctx context.Context) (err error) {
		now, outcome.Breach, err = o.checkRemoved(ctx)
		return err
	})
	if err != nil {
		return err
	}
	outcome.Damage.Came = fmt.Sprintf("the node knows of its removal; it has %d of %d entries, and term %d of %d",
		now.LastIndex, was.LastIndex, now.Term, was.Term)
	outcome.Processes, err = o.InState(ctx, o.targets(), "running")
	return err
}

// restoreOldCopy restores the old copy, after verifying that it differs from the current files.
func (o *fileFault) restoreOldCopy(ctx context.Context, copied map[string][]byte) (*nemesis.Damage, error) {
	files, err := o.disks.Files(ctx, o.node)
	if err != nil {
		return nil, err
	}
	d := &nemesis.Damage{What: fmt.Sprintf("%d files restored from an older copy", len(copied)),
		Holds: "the node's data at the time of the copy"}
	for of, files := range map[*string]map[string][]byte{&d.Before: files, &d.After: copied} {
		found, err := examine(files)
		if err = errors.Join(err, found.Damage, found.Latent); err != nil {
			return d, fmt.Errorf("the files of %s: %w", o.node, err)
		}
		*of = found.Digest
	}
	if d.Before == d.After {
		return d, fmt.Errorf("the copy of %s is the same as its latest files", o.node)
	}
	o.half = true
	if err = o.disks.SetBack(ctx, o.node, copied); err == nil {
		err = o.holds(ctx, copied)
	}
	o.half = err != nil
	return d, err
}

// checkRemoved checks that the node knows of its removal and is not leader.
func (o *fileFault) checkRemoved(ctx context.Context) (s api.Status, breach string, err error) {
	s, err = o.status(ctx, o.node)
	switch {
	case err != nil:
	case s.Role == "leader":
		breach = fmt.Sprintf("%s leads term %d on an old copy of its files, although it was removed", o.node, s.Term)
	case s.Phase != api.PhaseRemoved:
		err = fmt.Errorf("%s does not know yet that it was removed: its phase is %s", o.node, s.Phase)
	}
	return s, breach, err
}
