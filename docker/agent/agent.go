// Package agent is the part of coup that runs in helper containers. Depending on its role, it applies packet rules,
// relays connections where the daemon's published ports are unreachable, skews clocks, or serves volumes that can lose
// unsynced data. Package helper has its roles in pods.
package agent

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"slices"
	"time"

	"coup/cluster"
	"coup/cluster/kubernetes/helper"
	"coup/cluster/packet"
	"coup/cluster/relay"
	"coup/cluster/rpc"
)

// Command is the subcommand that starts the agent in a container, and Address is where the packet agent listens.
// Package is the standalone program to build when the calling program cannot act as the agent.
const (
	Command = "packet-agent"
	Address = ":4901"
	Package = "coup/docker/agent/program"
)

// The agent's roles. Without a role, it serves the packet agent.
const (
	Relay  = "relay"  // forwards connections from its standard streams to local ports
	Clear  = "clear"  // removes a packet agent's rules from this network namespace
	Clock  = "clock"  // skews the clock of the container whose PID namespace it shares
	Disks  = "disks"  // serves volumes that have disk faults and lose unsynced data
	Answer = "answer" // stands in for a node on the client port, to test the daemon
)

// Main runs the agent in a role until ctx is done. control is the address of the packet agent.
func Main(ctx context.Context, control string, role ...string) error {
	switch {
	case len(role) == 0:
		return packet.Serve(ctx, control)
	case role[0] == Relay:
		return relay.Serve(ctx, nil)
	case role[0] == Clear:
		return packet.Clear()
	case role[0] == Clock:
		return keepTime(ctx)
	case role[0] == Disks && len(role) > 1:
		return keepDisks(ctx, role[1])
	case role[0] == Disks:
		return keepDisks(ctx, Over)
	case slices.Contains([]string{helper.Server, helper.Guard, helper.Relay}, role[0]):
		return helper.Main(ctx, role[0])
	case role[0] == Answer:
		_ = os.WriteFile("/data/trial", []byte(Answer), 0o644) // must reach coup's file system
		return rpc.Listen(ctx, fmt.Sprintf(":%d", cluster.ClientPort), http.HandlerFunc(
			func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) }))
	}
	return fmt.Errorf("there is no role %q for an agent", role[0])
}

// In a container, the role Disks sees the daemon's volume directory twice. Below shows the underlying files. Mounts
// made under Over propagate to the daemon. Outside a container, the role takes the directory as an argument.
const (
	Below = "/below"
	Over  = "/over"
)

// Torn requests a power loss for a container that is in the middle of an fsync. Seed selects the data that survives.
type Torn struct {
	Container string
	Seed      uint64
}

// A Sight is a clock reading: the time that programs see, and the true time.
type Sight struct{ Seen, True time.Time }
