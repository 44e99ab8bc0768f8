package primitive

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strings"
	"time"

	"coup/cluster"
	"coup/internal/faultspec"
	"coup/nemesis"
)

func tornWrites(rng nemesis.Rand) cluster.DiskFaults {
	seed := uint64(rng.IntN(1 << 30))
	return cluster.DiskFaults{Tear: &seed}
}

// fileName is the parameter of torn-write: a pattern for the name of the file whose fsync the power loss interrupts.
var fileName = nemesis.Parameter[string]{
	Meaning: "a pattern for the file whose fsync is interrupted, such as log.*; any file by default",
	Wrong:   "not a file name pattern: use one without a directory, such as log.*",
	Show:    func(name string) string { return name },
	Set: func(_, value string) (string, bool) {
		_, err := path.Match(value, "")
		return value, err == nil && value != "" && !strings.Contains(value, "/")
	},
}

// tornWrite returns the fault that tears a write on one node. file is a pattern for the file's name, or empty for any
// file.
func tornWrite(file string) nemesis.Fault {
	torn := DiskFault{Draw: tornWrites, Ends: "injected: torn write"}
	f := torn.On(nemesis.Fault{
		Name: "torn-write", Strategy: nemesis.TornWriteStrategy, Patience: 2 * TearTime, Value: fileName.Value(file, tornWrite),
		Effect:  nemesis.Effect{Files: faultspec.FilesUnsynced},
		Summary: "kill one node during an fsync, so that only some sectors are persisted; it restarts later",
		Details: "If the fault is injected from outside the program, the node is restarted first in half of the cases, so " +
			"that files created at startup are also affected. Appended data that was not persisted may read as zeros, as on " +
			"ext4.",
		Do: func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
			if !nemesis.ByMachine(s.Cluster, cluster.Disk) { // the program tears the write itself, through its failpoints
				return torn.install(ctx, s)
			}
			b, skip := torn.Target(s)
			if b == nil {
				return nil, skip
			}
			outcome := nemesis.Outcome{Result: nemesis.ResultInstalled, Targets: []string{b.Node}}
			var err error
			if s.Rand.IntN(2) == 0 && s.PreviousTargets == nil { // a follow-up finds a node that has just started
				if _, _, err = KillNodes(ctx, s.Cluster, outcome.Targets); err == nil {
					outcome.RestartedFirst = outcome.Targets
					err = b.Revive(ctx, b.Node)
				}
			}
			if err == nil {
				outcome.Processes, err = b.Tear(ctx, s.Rand, file)
			}
			return b, outcome.Unless(err)
		},
	})
	if file != "" {
		f.Uses = append(f.Uses, nemesis.ToLosePower)
	}
	return f
}

const (
	// firstSyncs is the number of upcoming fsyncs from which the torn one is chosen.
	firstSyncs = 4
	// TearTime is how long a node that has just started may take to reach that fsync.
	TearTime = 45 * time.Second
)

// Tear simulates a power loss during one of the node's next fsyncs or, if file is set, during the next fsync of a
// matching file.
func (b *BrokenDisk) Tear(ctx context.Context, rng nemesis.Rand, file string) (dead map[string]cluster.ProcessState,
	err error) {
	if b.Was, err = b.Process(ctx, b.Node); err != nil {
		return nil, err
	}
	faults := tornWrites(rng)
	if faults.TearFile = file; file == "" {
		faults.TearAfter = rng.IntN(firstSyncs)
	}
	_, unanswered := b.Breaker.BreakDisk(ctx, b.Node, faults) // the node may die before it responds
	if dead, err = b.StatesWithin(ctx, TearTime, []string{b.Node}, nemesis.InExactState("dead")); err != nil {
		err = errors.Join(unanswered, err)
	}
	return dead, err
}

// powerOff stops nodes gracefully and then simulates a power loss.
var powerOff = Action{Fault: nemesis.Fault{
	Class: nemesis.ClassOther, Halts: true, Uses: []nemesis.Ability{nemesis.ToStop, nemesis.ToLosePower},
	Evidence: []nemesis.Evidence{nemesis.OfDeath},
	Proof: "the processes have exited on request, and their disks report the lost data; after healing, they run with " +
		"new PIDs",
}, Hit: func(ctx context.Context, c cluster.Cluster, targets []string) (nemesis.Installed, nemesis.Outcome) {
	d, after, anyClean, err := stopNodes(ctx, c, targets)
	if err == nil {
		err = d.Each(targets, func(id string) error { return ensureDead(ctx, c, id) })
	}
	if err == nil {
		after, err = d.States(ctx, targets)
	}
	for id, now := range after {
		if err == nil && now.Lost == nil {
			err = fmt.Errorf("%s has exited, but its disk reports no power loss", id)
		}
	}
	return d, nemesis.Outcome{Result: nemesis.ResultInstalled, Targets: targets, Processes: after,
		CleanShutdown: anyClean}.Unless(err)
}}

// PowerOff is the fault power-off.
var PowerOff = powerOff.to(nemesis.EveryNode, nemesis.Fault{Name: "power-off", Minimum: 1, OnRequest: true, Leaderless: true,
	Strategy: "clean shutdown",
	Summary:  "stop all nodes with SIGTERM, and cut their power after they exit; they restart later",
	Details:  "This fault finds programs that do not sync the data that they write during shutdown."})
