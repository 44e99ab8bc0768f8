package nemesis

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strings"
	"time"

	"coup/cluster"
	"coup/internal/faultspec"
)

func tornWrites(rng Rand) cluster.DiskFaults {
	seed := uint64(rng.IntN(1 << 30))
	return cluster.DiskFaults{Tear: &seed}
}

// fileName is the parameter of torn-write: a pattern for the name of the file whose fsync the power loss interrupts.
var fileName = Parameter[string]{
	meaning: "a pattern for the file whose fsync is interrupted, such as log.*; any file by default",
	wrong:   "not a file name pattern: use one without a directory, such as log.*",
	show:    func(name string) string { return name },
	set: func(_, value string) (string, bool) {
		_, err := path.Match(value, "")
		return value, err == nil && value != "" && !strings.Contains(value, "/")
	},
}

// tornWrite returns the fault that tears a write on one node. file is a pattern for the file's name, or empty for any
// file.
func tornWrite(file string) Fault {
	torn := DiskFault{Draw: tornWrites, Ends: "injected: torn write"}
	f := torn.On(Fault{
		Name: "torn-write", Strategy: tornWriteStrategy, Patience: 2 * tearTime, Value: fileName.Value(file, tornWrite),
		Effect:  Effect{Files: faultspec.FilesUnsynced},
		Summary: "kill one node during an fsync, so that only some sectors are persisted; it restarts later",
		Details: "If the fault is injected from outside the program, the node is restarted first in half of the cases, so " +
			"that files created at startup are also affected. Appended data that was not persisted may read as zeros, as on " +
			"ext4.",
		Do: func(ctx context.Context, s *Scene) (Installed, Outcome) {
			if !byMachine(s.Cluster, cluster.Disk) { // the program tears the write itself, through its failpoints
				return torn.install(ctx, s)
			}
			b, skip := torn.Target(s)
			if b == nil {
				return nil, skip
			}
			outcome := Outcome{Result: ResultInstalled, Targets: []string{b.Node}}
			var err error
			if s.Rand.IntN(2) == 0 && s.PreviousTargets == nil { // a follow-up finds a node that has just started
				if _, _, err = KillNodes(ctx, s.Cluster, outcome.Targets); err == nil {
					outcome.RestartedFirst = outcome.Targets
					err = b.Revive(ctx, b.Node)
				}
			}
			if err == nil {
				outcome.Processes, err = b.tear(ctx, s.Rand, file)
			}
			return b, outcome.Unless(err)
		},
	})
	if file != "" {
		f.Uses = append(f.Uses, toLosePower)
	}
	return f
}

const (
	// firstSyncs is the number of upcoming fsyncs from which the torn one is chosen.
	firstSyncs = 4
	// tearTime is how long a node that has just started may take to reach that fsync.
	tearTime = 45 * time.Second
)

// tear simulates a power loss during one of the node's next fsyncs or, if file is set, during the next fsync of a
// matching file.
func (b *BrokenDisk) tear(ctx context.Context, rng Rand, file string) (dead map[string]cluster.ProcessState,
	err error) {
	if b.Was, err = b.Process(ctx, b.Node); err != nil {
		return nil, err
	}
	faults := tornWrites(rng)
	if faults.TearFile = file; file == "" {
		faults.TearAfter = rng.IntN(firstSyncs)
	}
	_, unanswered := b.Breaker.BreakDisk(ctx, b.Node, faults) // the node may die before it responds
	if dead, err = b.statesWithin(ctx, tearTime, []string{b.Node}, is("dead")); err != nil {
		err = errors.Join(unanswered, err)
	}
	return dead, err
}

// toLosePower requires coup's file system under the nodes. It is for faults that discard data in a way that no
// program's failpoints do.
var toLosePower Ability = func(c cluster.Cluster) error {
	m, ok := c.(cluster.MachineBreaker)
	if !ok {
		return fmt.Errorf("disks that lose power, which the %s environment does not have: use %s", c.Environment(),
			realEnvironment)
	}
	if err := m.ByMachine(cluster.Disk); err != nil {
		return fmt.Errorf("disks that lose power: %w", err)
	}
	return nil
}

// powerOff stops nodes gracefully and then simulates a power loss.
var powerOff = Action{Fault: Fault{
	Class: ClassOther, Halts: true, Uses: []Ability{ToStop, toLosePower},
	Evidence: []Evidence{OfDeath},
	Proof: "the processes have exited on request, and their disks report the lost data; after healing, they run with " +
		"new PIDs",
}, Hit: func(ctx context.Context, c cluster.Cluster, targets []string) (Installed, Outcome) {
	d, after, anyClean, err := stopNodes(ctx, c, targets)
	if err == nil {
		err = d.Each(targets, func(id string) error { return ensureDead(ctx, c.(cluster.Killer), id) })
	}
	if err == nil {
		after, err = d.states(ctx, targets)
	}
	for id, now := range after {
		if err == nil && now.Lost == nil {
			err = fmt.Errorf("%s has exited, but its disk reports no power loss", id)
		}
	}
	return d, Outcome{Result: ResultInstalled, Targets: targets, Processes: after, CleanShutdown: anyClean}.Unless(err)
}}

// tornJoin replaces a node with an empty one, which loses power while it creates its first files.
var tornJoin = Fault{
	Name:    "torn-join",
	Summary: "replace a node, and cut the new node's power during one of its first fsyncs; it restarts later",
	Class:   ClassOther, OnRequest: true, KeepsQuorum: true, Minimum: 3, RealNodes: true,
	Halts: true, Patience: 2 * tearTime, Systems: "etcd, nats, hashicorp", Evidence: []Evidence{OfDeath},
	Uses:  []Ability{toLosePower, toReplace, ToGrow, ToKill},
	Proof: "the new node is dead; after healing, it is running and a majority reports it as a member",
	Do: func(ctx context.Context, s *Scene) (Installed, Outcome) {
		replaced, outcome := changeMembers(ctx, s, emptyDisk)
		if outcome.Result != ResultInstalled {
			return replaced, outcome
		}
		node := outcome.Targets[0]
		_, err := s.Cluster.(cluster.Grower).Add(ctx, node)
		if err == nil {
			b := &BrokenDisk{Broken: s.broken(node)}
			outcome.Processes, err = b.tear(ctx, s.Rand, "")
		}
		return replaced, outcome.Unless(err)
	},
}

// toReplace requires the generic membership API.
var toReplace Ability = func(c cluster.Cluster) error {
	if membershipAPI(c) == nil {
		return errors.New("a system whose members coup can change: etcd, nats or hashicorp")
	}
	return nil
}

const tornWriteStrategy = "torn write"

// TearsWrites reports whether the fault cuts the power in the middle of a write.
func (f Fault) TearsWrites() bool { return f.Strategy == tornWriteStrategy }
