package cluster

import (
	"context"
	"time"
)

// An Interceptor can delay and lose the bytes of single TCP connections, between nodes and between clients and nodes.
// It does not parse them. Since it cannot know which connections matter, it sets traps that catch connections as they
// carry data.
type Interceptor interface {
	// Intercepts returns nil if the environment can set traps. Otherwise the error gives the reason and a remedy.
	Intercepts(ctx context.Context) error
	// SetTraps adds traps. A connection is caught by the first one that matches. After an error some of the traps may be
	// set, so Release must be called.
	SetTraps(ctx context.Context, traps []Trap) error
	// Catches returns the connections that the current traps have caught.
	Catches(ctx context.Context) ([]Catch, error)
	// Release delivers all held bytes, removes all traps, and returns the final state of their catches. If the sender
	// of held bytes has closed its end, the receiver learns that only CloseDelay after it got the bytes. Release can be
	// repeated after an error.
	Release(ctx context.Context) ([]Catch, error)
}

// Clients stands for all clients, in place of a node's ID in a Trap or Catch.
const Clients = "clients"

// A TrapAction is what a trap does to a connection.
type TrapAction string

const (
	// Hold withholds the bytes of one direction until they are released. The other can carry 32 KiB or more meanwhile.
	Hold TrapAction = "hold"
	// LoseResponse lets bytes arrive, discards those that the receiver sends back, and then resets both ends. It gives
	// up a connection on which nothing comes back within ResponseWait.
	LoseResponse TrapAction = "lose-response"
	// Reset lets some bytes arrive, discards all later ones in both directions, and resets both ends.
	Reset TrapAction = "reset"
)

const (
	// CatchWindow is how long a Hold trap catches further connections after its first. No sender is reset sooner, so
	// the trap does not catch the connection that replaces one that it holds.
	CatchWindow = 100 * time.Millisecond
	// ResponseWait is how long LoseResponse waits for a response.
	ResponseWait = 500 * time.Millisecond
	// CloseDelay gives a receiver time to act on late bytes. Many servers cancel a request as soon as they see that its
	// connection is closed.
	CloseDelay = 300 * time.Millisecond
)

// A Trap catches connections on which From sends data to To, whichever of them opened the connection.
type Trap struct {
	Action TrapAction `json:"action"`
	Link              // either end may be Clients
	Most   int        `json:"most"`           // the number of connections to catch
	Skip   int        `json:"skip,omitempty"` // packets with data that pass before each catch; for Hold, the first
	// MinSize makes the trap ignore packets with fewer bytes of data, so that it catches a bulk transfer.
	MinSize int `json:"min_size,omitempty"`
	// ResetSender makes Hold reset the sender's end, so that it reconnects and its newer bytes overtake the held ones.
	ResetSender bool `json:"reset_sender,omitempty"`
}

// A Catch describes a connection that a trap has caught. For real nodes, its counts come from the sequence and
// acknowledgment numbers that the kernels of the two ends have sent, and not from what the trap meant to do.
type Catch struct {
	Action     TrapAction `json:"action"`
	Link                  // as in the Trap
	Connection string     `json:"connection"` // the addresses of From's end and To's end
	// Passed counts the bytes that To received after the catch and before the loss. It is 0 for Hold.
	Passed int `json:"passed,omitempty"`
	// Withheld counts the bytes that one end sent and that the other had not received by the release. For Hold, From
	// sent them. For LoseResponse, To did.
	Withheld int `json:"withheld"`
	// Late counts the withheld bytes that To received after the release.
	Late int `json:"late,omitempty"`
	// SenderGone and ReceiverGone mean that the end of From or of To was closed or reset.
	SenderGone   bool `json:"sender_gone,omitempty"`
	ReceiverGone bool `json:"receiver_gone,omitempty"`
	// Released means that the trap keeps nothing of the connection any more.
	Released bool          `json:"released,omitempty"`
	Held     time.Duration `json:"held_ns,omitempty"` // for Hold, from the catch until the release, or until now
}
