package nemesis

import (
	"context"
	"time"

	"coup/cluster"
	"coup/cluster/crashpoint"
	"coup/internal/faultspec"
)

// stalledDisk names the strategy of the faults that stall one node.
const stalledDisk = "stalled disk"

const stallDetails = "If the cluster stays unavailable meanwhile, the default run only adds a note to the verdict, " +
	"unless you name the fault or the system declares that it survives a stalled disk."

// stallLeader finds a leader that goes on with a part of its work, such as heartbeats or reads under a lease, while it
// waits for its disk. A pause cannot show that, because it stops all threads.
var stallLeader = newStallLeader()

func newStallLeader() Fault {
	f := DiskFault{Draw: only(cluster.DiskFaults{SyncTakes: time.Hour})}.On(Fault{
		Name: "stall-leader", Strategy: stalledDisk, OnRequest: true, Role: Role{RoleLeader, "stalled"},
		Effect:  Effect{Files: faultspec.FilesDelayed},
		Summary: "block every fsync of the leader while the rest of the node runs; the calls proceed later",
		Details: stallDetails, Uses: []Ability{toSlowSyncs},
	})
	f.Groups, f.Minimum, f.stalls = nil, 3, true
	return f.AimedAt(RoleLeader)
}

// stallPoint is stall@POINT at a point of its own choice.
var stallPoint = newStallPoint()

func newStallPoint() Fault {
	f := CrashFault{Action: "stall", crashOptions: crashOptions{Trigger: crashpoint.Load}}.fault()
	f.Name, f.Strategy, f.Minimum, f.Value, f.stalls = "stall-point", stalledDisk, 3, Value{}, true
	f.Summary = "block one of the program's file operations while the rest of the node runs; the call proceeds later"
	f.Details = "It chooses among the kinds of calls that the nodes have made, so rare calls, such as those of a " +
		"snapshot, get their turn. " + stallDetails
	return f
}

// killAllStalled finds nodes that stop waiting for an fsync. kill-all-syncing is over before such a timeout.
var killAllStalled = newKillAllStalled()

func newKillAllStalled() Fault {
	f := killAllSyncing
	f.Name, f.Strategy, f.RealNodes = "kill-all-stalled", "stalled power loss", true
	f.Summary = "block the followers' fsyncs for one to two seconds, then kill all nodes; they restart later"
	f.Details = "The nodes restart as after `kill-all-syncing`. With fewer than three nodes, all are blocked."
	f.Do = func(ctx context.Context, s *Scene) (Installed, Outcome) {
		return killWhileSyncing(ctx, s, func() bool { return true }, time.Second, 2*time.Second)
	}
	return f
}

// Stalls reports whether the fault blocks the disk of a running node for as long as it is active, at a place that coup
// chooses. Many correct systems wait for such a node.
func (f Fault) Stalls() bool { return f.stalls }
