// Package bus is the transport for Raft messages between nodes. It may lose, delay, duplicate and reorder messages.
// Peer addresses come from the configuration or from gossip, and safety does not depend on their being correct.
package bus

import (
	"errors"

	"coup/raftnode/raft"
)

// A MessageID identifies one of a node's requests in flight. Zero means no message.
type MessageID = uint64

// A Bus sends requests to peers and delivers their replies. It is safe for concurrent use. No method blocks on the
// network: a request that cannot be queued fails through onResponse.
type Bus interface {
	// Send sends a request and returns the ID assigned to it. onResponse is called exactly once, with the reply or an
	// error, unless the request is canceled first. It is never called from within Send, and may run on another
	// goroutine. After an error, the peer may or may not have received the request.
	Send(from, to raft.NodeID, m raft.Message, onResponse func(raft.Message, error)) MessageID
	// Respond sends a reply to the request with ID m.ID, on a best-effort basis. Replies are separate from the Handler
	// because the core replies only after a disk write, long after the Handler has returned.
	Respond(from, to raft.NodeID, m raft.Message)
	// Cancel abandons a request. Once Cancel has returned, its onResponse is not called and a late reply is dropped.
	// Canceling a completed request does nothing.
	Cancel(MessageID)
}

// A Handler receives a request from a peer. It must not block.
type Handler func(m raft.Message)

// The errors passed to onResponse.
var (
	ErrUnreachable = errors.New("bus: peer unreachable")        // no connection, or it broke
	ErrTimeout     = errors.New("bus: response timed out")      // sent, perhaps received
	ErrQueueFull   = errors.New("bus: queue to peer is full")   // not sent
	ErrUnknownPeer = errors.New("bus: peer address is unknown") // not sent
	ErrClosed      = errors.New("bus: closed")                  // not sent, or no longer waited for
)
