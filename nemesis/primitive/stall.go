package primitive

import (
	"context"
	"time"

	"coup/cluster"
	"coup/internal/faultspec"
	"coup/nemesis"
)

// StalledDisk names the strategy of the faults that stall one node.
const StalledDisk = "stalled disk"

// StallDetails describes to users how the faults of a stalled disk affect the verdict.
const StallDetails = "If the cluster stays unavailable meanwhile, the default run only adds a note to the verdict, " +
	"unless you name the fault or the system declares that it survives a stalled disk."

// StallLeader finds a leader that goes on with a part of its work, such as heartbeats or reads under a lease, while it
// waits for its disk. A pause cannot show that, because it stops all threads.
var StallLeader = newStallLeader()

func newStallLeader() nemesis.Fault {
	f := DiskFault{Draw: only(cluster.DiskFaults{SyncTakes: time.Hour})}.On(nemesis.Fault{
		Name: "stall-leader", Strategy: StalledDisk, OnRequest: true, Role: nemesis.Role{Is: nemesis.RoleLeader, Did: "stalled"},
		Effect:  nemesis.Effect{Files: faultspec.FilesDelayed},
		Summary: "block every fsync of the leader while the rest of the node runs; the calls proceed later",
		Details: StallDetails, Uses: []nemesis.Ability{nemesis.ToSlowSyncs},
	})
	f.Groups, f.Minimum, f.Stalls = nil, 3, true
	return f.AimedAt(nemesis.RoleLeader)
}

// KillAllStalled finds nodes that stop waiting for an fsync. kill-all-syncing is over before such a timeout.
var KillAllStalled = newKillAllStalled()

func newKillAllStalled() nemesis.Fault {
	f := KillAllSyncing
	f.Name, f.Strategy, f.RealNodes = "kill-all-stalled", "stalled power loss", true
	f.Summary = "block the followers' fsyncs for one to two seconds, then kill all nodes; they restart later"
	f.Details = "The nodes restart as after `kill-all-syncing`. With fewer than three nodes, all are blocked."
	f.Do = func(ctx context.Context, s *nemesis.Scene) (nemesis.Installed, nemesis.Outcome) {
		return killWhileSyncing(ctx, s, func() bool { return true }, time.Second, 2*time.Second)
	}
	return f
}
