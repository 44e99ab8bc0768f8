package primitive

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"math"
	"os"
	"path/filepath"
	"strings"

	"coup/cluster"
	"coup/internal/faultspec"
	"coup/nemesis"
)

// RollingUpgrade is the name of the fault that switches the nodes to a second program.
const RollingUpgrade = "rolling-upgrade"

// upgradeTo returns the fault that restarts the nodes one at a time with the named second program. Healing rolls back
// to the first program. If that can no longer read a node's files, all nodes stay on the second. An empty name means
// that the user has not chosen a program yet.
func upgradeTo(name string) nemesis.Fault {
	return nemesis.Fault{
		Name:    RollingUpgrade,
		Summary: "stop each node in turn with SIGTERM and restart it with a second binary; the upgrade is rolled back later",
		Details: "Each node catches up before the next is stopped. If the original binary cannot read the files that the " +
			"second one wrote, all nodes stay on the second binary, and healing reports this.",
		Effect: nemesis.Effect{Files: faultspec.FilesIntact, Process: faultspec.ProcessKilled},
		Class:  nemesis.ClassOther, Evidence: []nemesis.Evidence{nemesis.OfBinaries}, OnRequest: true, KeepsQuorum: true,
		Minimum: 3, RealNodes: true,
		Uses:  []nemesis.Ability{nemesis.ToUpgrade},
		Needs: ", and a second binary of the system",
		Proof: "the SHA-256 of each process's binary has changed; the version that the node reports",
		Value: nemesis.Value{Meaning: "another version such as etcd@v3.7.4, another system file, or the path of a binary; " +
			"equivalent to --upgrade-to", Now: name, With: anotherProgram},
		Suits: func(cluster.Cluster) error {
			if name == "" {
				return fmt.Errorf("%s needs a second program: use --upgrade-to with a version, a system file, or a path",
					RollingUpgrade)
			}
			return nil
		},
		Do: func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
			u := &upgraded{Cluster: s.Cluster, scene: s,
				processes: s.Cluster.(cluster.Upgrader), to: name,
				nodes: nemesis.Shuffled(nemesis.IDs(s.Cluster), s.Rand),
				first: map[string]string{}, runs: map[string]nemesis.Binary{}}
			u.By, u.Rests = u.Executor, nemesis.DrawRhythm(s.Rand).Ups
			for _, node := range u.nodes {
				if u.processes.Switched(node) { // an earlier upgrade could not be rolled back
					return nil, nemesis.Skipped(errors.New(node + " already runs the second program"))
				}
				runs, err := u.processes.Runs(ctx, node)
				if err != nil {
					return nil, nemesis.Skipped(err)
				}
				u.first[node] = runs
			}
			_, u.latest = u.formats(ctx)
			u.Failure, u.Step = u.next(ctx), u.next
			return u, nemesis.Outcome{Result: nemesis.ResultInstalled, Targets: u.nodes,
				Binaries: maps.Clone(u.runs)}.Unless(u.Failure)
		},
	}
}

// anotherProgram implements Value.With. If value is an existing path, it is made absolute.
func anotherProgram(value string) (f nemesis.Fault, err error) {
	if _, missing := os.Stat(value); missing == nil {
		if value, err = filepath.Abs(value); err != nil {
			return f, err
		}
	}
	if strings.ContainsAny(value[len(filepath.VolumeName(value)):], ":,") {
		return f, fmt.Errorf("%s: a name in a list of faults cannot contain a colon or a comma", value)
	}
	return upgradeTo(value), nil
}

// upgraded is an active rolling upgrade.
type upgraded struct {
	nemesis.Executor
	nemesis.PeriodicFault
	scene     *nemesis.Scene
	processes cluster.Upgrader
	to        string
	nodes     []string                  // in the order in which they are upgraded
	first     map[string]string         // the digest of each node's original program
	latest    uint64                    // highest data format that the first program supports; 0 if it reports none
	done      int                       // how many nodes were upgraded
	runs      map[string]nemesis.Binary // the latest verified binary of each node
	oneWay    string                    // why a rollback is impossible; empty if it may be possible
	exit      *cluster.Death            // the latest exit of a node after its program was switched
}

// refusesFormat appears in the last log line of a cluster.Versioned node that cannot read the files of another version.
// Older versions print it, too.
const refusesFormat = " format "

// refusal returns the exit message that is allowed after a node is switched to the program to, where "" is the original
// program. Few systems guarantee a rollback, so by default any exit is allowed on rollback, and none on upgrade.
func (u *upgraded) refusal(to string) string {
	switch {
	case u.versioned() != nil:
		return refusesFormat
	case to == "":
		return cluster.AnyExit
	}
	return ""
}

func (u *upgraded) versioned() cluster.Versioned {
	running, _ := u.Cluster.(cluster.Running)
	if running == nil {
		return nil
	}
	versioned, _ := running.Software().(cluster.Versioned)
	return versioned
}

// release returns the release that a node reports, or the zero Release if it reports none.
func (u *upgraded) release(ctx context.Context, node string) (r cluster.Release) {
	versioned := u.versioned()
	for _, n := range u.Cluster.Nodes() {
		if versioned != nil && n.ID == node {
			r, _ = versioned.Release(ctx, n) // the node may be down
		}
	}
	return r
}

// formats returns the highest data format in use on any node, and the highest format that all nodes' programs support.
func (u *upgraded) formats(ctx context.Context) (is, known uint64) {
	known = math.MaxUint64
	for _, node := range u.nodes {
		if r := u.release(ctx, node); r.Version != "" {
			is, known = max(is, r.Format), min(known, r.Latest)
		}
	}
	return is, known
}

// DigestOf returns the SHA-256 of content in hexadecimal.
func DigestOf(content []byte) string {
	sum := sha256.Sum256(content)
	return hex.EncodeToString(sum[:])
}

func (u *upgraded) next(ctx context.Context) error {
	err := u.switchProgram(ctx, u.nodes[u.done], u.to)
	if err == nil {
		u.done++
	}
	if u.done == len(u.nodes) {
		u.Step = nil
	}
	return err
}

// Incomplete reports whether nodes are still to be upgraded. The schedule then postpones the rollback.
func (u *upgraded) Incomplete() bool { return u.Failure == nil && u.done < len(u.nodes) }

// switchProgram restarts a node with the program to, or with its original program if to is empty, and verifies the
// switch.
func (u *upgraded) switchProgram(ctx context.Context, node, to string) error {
	ctx, cancel := u.Healing(ctx)
	defer cancel()
	state, err := u.processes.Process(ctx, node)
	if err != nil {
		return err
	}
	if state.State != "dead" {
		if u.processes.Switched(node) == (to != "") {
			return nil
		}
		if _, _, err := StopNode(ctx, u.Cluster, node); err != nil {
			return err
		}
	}
	if err := u.processes.Switch(ctx, node, to); err != nil {
		return err
	}
	u.processes.ExpectExit(node, u.refusal(to))
	defer u.processes.ExpectExit(node, "")
	if err := u.processes.Restart(ctx, node); err != nil {
		return err
	}
	_, _ = u.Process(ctx, node) // ends the stop in the journal, unless the node has refused its files
	if err := u.caughtUpOrRefused(ctx, node); err != nil {
		return err
	}
	runs, err := u.processes.Runs(ctx, node)
	switch {
	case err != nil:
		return err
	case to != "" && runs == u.first[node]:
		return fmt.Errorf("%s still runs the program that it ran before the upgrade, %.12s", node, runs)
	case to == "" && runs != u.first[node]:
		return fmt.Errorf("%s runs the program %.12s, and ran %.12s before the upgrade", node, runs, u.first[node])
	}
	u.runs[node] = nemesis.Binary{Digest: runs, Version: u.release(ctx, node).Version}
	return nil
}

// A formatError reports that a program cannot read a node's files.
type formatError struct{ words string }

func (e *formatError) Error() string { return e.words }

// caughtUpOrRefused waits until a node has caught up. It returns a *formatError if the node exits because it rejects
// its files.
func (u *upgraded) caughtUpOrRefused(ctx context.Context, node string) error {
	waiting, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		for nemesis.Pause(waiting, nemesis.ProofPause) {
			if u.processes.ExitLine(node) != "" {
				cancel()
			}
		}
	}()
	err := u.scene.AwaitCaughtUp(waiting, node)
	if words := u.processes.ExitLine(node); err != nil && words != "" {
		if deaths, ok := u.Cluster.(cluster.ExitRecorder); ok {
			u.exit = deaths.ExpectedDeath(node)
		}
		return &formatError{words}
	}
	return err
}

// Heal implements Installed. The timeout applies to each node separately.
func (u *upgraded) Heal(ctx context.Context) nemesis.Outcome {
	ctx = context.WithoutCancel(ctx)
	outcome := nemesis.Outcome{Result: nemesis.ResultHealed, Targets: u.nodes, Changes: u.done,
		Reason: nemesis.ErrorText(u.Failure)}
	if u.Incomplete() {
		outcome.Untested = fmt.Sprintf("upgraded only %d of %d nodes; use a longer --window", u.done, len(u.nodes))
	}
	err := u.back(ctx)
	if u.oneWay != "" {
		outcome.FailedStep = new(outcome.Reason)
		outcome.Reason = strings.TrimPrefix(outcome.Reason+"; ", "; ") +
			nemesis.NoRollback + u.oneWay
		outcome.RollbackExit = u.exit
	}
	outcome.Binaries = maps.Clone(u.runs)
	if err == nil {
		outcome.Processes, err = u.InState(ctx, u.nodes, "running")
	}
	return outcome.Unless(err)
}

// back rolls all nodes back to the first program. If a node then cannot read its files, it upgrades all nodes again.
func (u *upgraded) back(ctx context.Context) error {
	for _, node := range u.nodes {
		if level, _ := u.formats(ctx); level > max(u.latest, 1) { // a program that reports no format supports format 1
			u.oneWay = fmt.Sprintf("the nodes use state format %d, but the original program supports at most %d",
				level, max(u.latest, 1))
		}
		if u.oneWay != "" {
			break
		}
		err := u.switchProgram(ctx, node, "")
		if refused, ok := errors.AsType[*formatError](err); ok {
			u.oneWay = refused.words
		} else if err != nil {
			return err
		}
	}
	if u.oneWay == "" {
		return nil
	}
	for _, node := range u.nodes {
		if err := u.switchProgram(ctx, node, u.to); err != nil {
			return err
		}
	}
	return nil
}

// Upgrade is the fault [RollingUpgrade], without a second program.
var Upgrade = upgradeTo("")
