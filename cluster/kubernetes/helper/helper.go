// Package helper is the part of coup that runs inside pods, in ephemeral containers, and the client that calls it.
//
// Each pod has one [Server], which owns the packet rules and lives as long as the pod. Each instance of a container has
// a [Guard], which shares its PID namespace, signals its processes, and dies with it. A [Relay] connects coup to the
// server and to the pod's ports through an exec stream.
//
// The server holds a lease that coup renews. When the lease expires, the server and its guards undo all faults and
// exit.
package helper

import (
	"context"
	"net/http"
	"net/netip"
	"time"

	"coup/cluster"
	"coup/cluster/packet"
	"coup/cluster/rpc"
)

// The roles, which are arguments of the agent's command.
const (
	Server = "pod"
	Guard  = "pod-guard"
	Relay  = "pod-relay"
)

// The environment variables that configure a role.
const (
	NameVariable      = "COUP_HELPER"    // the name of the server's container
	ContainerVariable = "COUP_CONTAINER" // the ID of a guard's container
	AddressVariable   = "COUP_ADDRESS"   // the pod's address
	// NoNetworkVariable is set for a server that lacks NET_ADMIN, and manages only processes.
	NoNetworkVariable = "COUP_NO_NETWORK"
	// NoRootVariable is set for a server that does not run as root, and only observes and relays.
	NoRootVariable = "COUP_NO_ROOT"
)

const (
	// Protocol changes whenever coup and an older helper image no longer understand each other.
	Protocol = 2
	// Lease is how long a server keeps its faults without a renewal.
	Lease = 30 * time.Second
	// WitnessPort accepts the connections that prove a partition from the control plane.
	WitnessPort = 4902
	// FilterFeature names the feature of a server's packet agent that partitions need.
	FilterFeature = "packet filter"
)

// A Status is the state of a server.
type Status struct {
	Protocol    int
	Idle        time.Duration   // since the lease was last renewed
	Terminating bool            // the kubelet has sent SIGTERM
	Alive       map[string]bool // by ID: whether the first process of each guarded container exists
}

// An Action is something that a guard does to all processes of its container.
type Action string

// The actions. Each returns the state of the processes afterward.
const (
	Inspect Action = "inspect"
	Pause   Action = "pause"
	Resume  Action = "resume"
	// Doom is like Pause, but if the server exits, the processes are killed instead of resumed. It is for a pod that is
	// about to be deleted with a long grace period.
	Doom Action = "doom"
	Kill Action = "kill"
)

// Rules are the packet rules that a pod has in addition to those of package packet.
type Rules struct {
	// Muted lists the addresses to which the pod may send no TCP. A peer that connects through a Service sees the
	// replies come from the Service's address, so it cannot drop them by their source.
	Muted []netip.Addr
	// Blocked drops all packets, in both directions, except those from and to Peers. Even they cannot connect to
	// WitnessPort, nor can the pod connect to theirs.
	Blocked bool
	Peers   []netip.Addr
	DNS     bool // exempts name lookups from Blocked
}

// A Client calls a server.
type Client struct{ HTTP *http.Client }

const (
	serverURL  = "http://helper"
	packetPath = "/packet"
)

func (c Client) agent() rpc.Agent { return rpc.Agent{Name: "helper", URL: serverURL, HTTP: c.HTTP} }

// Packets returns the server's packet agent.
func (c Client) Packets() packet.Endpoint {
	return &packet.Client{URL: serverURL + packetPath, HTTP: c.HTTP}
}

// Status returns the server's state. If renew is set, it renews the lease.
func (c Client) Status(ctx context.Context, renew bool) (Status, error) {
	return rpc.Call[Status](ctx, c.agent(), "Status", renew)
}

// Guard makes the server itself the guard of a container, in a pod whose containers share one PID namespace.
func (c Client) Guard(ctx context.Context, container string) error {
	return c.agent().Order(ctx, "Guard", container)
}

// Apply applies an action to containers, and returns their states in the same order.
func (c Client) Apply(ctx context.Context, a Action, containers []string) ([]cluster.ProcessState, error) {
	return rpc.Call[[]cluster.ProcessState](ctx, c.agent(), "Apply", a, containers)
}

// Hold sets whether the server outlives the containers of a deleted pod. The pod then stays, and its controller does
// not replace it.
func (c Client) Hold(ctx context.Context, hold bool) error { return c.agent().Order(ctx, "Hold", hold) }

// SetRules replaces the pod's Rules.
func (c Client) SetRules(ctx context.Context, r Rules) error {
	return c.agent().Order(ctx, "SetRules", r)
}

// Reset removes all packet rules.
func (c Client) Reset(ctx context.Context) error { return c.agent().Order(ctx, "Reset") }

// Reach tries a TCP connection from the pod to an address, or to the API server's Service if the address is empty.
func (c Client) Reach(ctx context.Context, address string) (cluster.Passage, error) {
	return rpc.Call[cluster.Passage](ctx, c.agent(), "Reach", address)
}

// Quit undoes all faults, and makes the server and its guards exit.
func (c Client) Quit(ctx context.Context) error { return c.agent().Order(ctx, "Quit") }
