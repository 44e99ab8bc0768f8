// Package packet drops, delays and corrupts packets between nodes, and measures what still arrives. It controls the
// kernel only through netlink, and is the same in every environment: netns calls an [Agent] in its own process, and
// docker reaches one in a helper container over HTTP. A [Network] coordinates the agents of all nodes.
//
// A directed link A>B is cut in B's network namespace, by dropping everything that arrives from any of A's addresses.
// That covers IPv4 and IPv6, unicast, broadcast and multicast, all protocols, and connections opened by either side.
// Most other disturbances are also applied at B. Those that must happen before a packet leaves, such as duplication and
// delay, are applied in A's namespace, to packets for any of B's addresses and to broadcasts and multicasts. ARP and
// IPv6 neighbor discovery are never affected, because blocking them would also break the link B>A.
//
// Cuts and disturbances are verified with UDP datagrams and TCP connections from A's agent to B's.
//
// Single TCP connections are held and reset through a netfilter queue; see [Trap].
//
// The corrupt fault damages packets at the receiver's network interface, before the kernel verifies their checksums.
// The kernel then drops them, as it would on a real network. In Docker, a packet that was damaged any later would reach
// the process undetected.
//
// # Traps
//
// A trap catches the connections that carry data when it is set. Meanwhile, the packets between the two parties pass
// through the queue. A trap does one of three things:
//
//   - It holds the bytes of one direction in the receiver's kernel. Usually the sender gets a reset. The receiver
//     learns of that 300 ms after the bytes, or it would cancel the request. The evidence is that the receiver
//     acknowledges the bytes only after the release.
//   - It loses a response. The evidence is that the receiver acknowledges the request, while the sender never
//     acknowledges the response, and its kernel responds with a reset.
//   - It resets the connection after one packet. The evidence is that the sender's kernel responds with a reset.
package packet

import (
	"context"
	"net/netip"
	"time"

	"coup/cluster"
)

// ProbePort is the UDP and TCP port on which every agent listens for probes.
const ProbePort = 4900

// An Endpoint is a local or remote Agent. It is safe for concurrent use.
type Endpoint interface {
	// List returns the active cuts, as the kernel reports them.
	List(ctx context.Context) ([]Dropped, error)
	// Features returns the results of testing the kernel's features in this namespace.
	Features(ctx context.Context) ([]cluster.Capability, error)
	// Interfaces returns the current addresses of all interfaces except loopback, keyed by interface index.
	Interfaces(ctx context.Context) (map[string][]netip.Prefix, error)
	// Disturb applies d to packets from the peers or, for Duplicate, Delay and Reorder, to packets for them. It affects
	// all of the peers or, on error, none. It is an error if a peer already has that disturbance.
	Disturb(ctx context.Context, peers []Peer, d cluster.Degradation) error
	// Calm removes one kind of disturbance and verifies that it is gone, even if the peers' addresses have changed. If
	// a peer does not have that disturbance, Calm returns an error and changes nothing.
	Calm(ctx context.Context, peers []Peer, kind cluster.Disturbance) error
	// Send sends one datagram for each nonce to the agent at that address.
	Send(ctx context.Context, to netip.Addr, nonces []uint64) error
	// Received reports which of the nonces have arrived. They must be listed in the order in which they were sent. It
	// returns when all have arrived, or after wait.
	Received(ctx context.Context, nonces []uint64, wait time.Duration) (Arrived, error)
	// Damaged returns the total number of packets that this namespace has dropped for a corrupted header.
	Damaged(ctx context.Context) (int, error)
	// Connect ensures that there is a long-lived connection to the agent at that address.
	Connect(ctx context.Context, to netip.Addr) error
	// Talk sends a message over the long-lived connection, or over a new one if fresh is set, and reports whether it
	// was echoed.
	Talk(ctx context.Context, to netip.Addr, fresh bool) (cluster.Passage, error)
}

// A Peer lists all addresses from which a node's packets may arrive at another node. The first address identifies the
// peer. A link-local address has the receiving node's interface as its zone, if the two nodes share that link.
type Peer []netip.Addr

// Cut is the disturbance that drops all packets. Package cluster defines the others.
const Cut = "cut"

// Dropped describes one active cut.
type Dropped struct {
	From    netip.Addr `json:"from"`
	Packets uint64     `json:"packets"` // dropped so far
}

// Arrived summarizes the delivery of a set of datagrams.
type Arrived struct {
	Count int           `json:"count"` // arrived at least once
	Twice int           `json:"twice"` // arrived more than once
	Late  int           `json:"late"`  // arrived after a datagram that was sent later
	Delay time.Duration `json:"delay_ns"`
}
