// Package cluster defines the interfaces through which coup controls the nodes under test.
//
// An environment, such as Docker or Linux network namespaces, runs the nodes. Every environment implements [Cluster],
// which lists the nodes, collects their logs and cleans up. Each further capability is a small, optional interface:
//
//   - Processes: [Killer], [Stopper], [Pauser], [Rebooter], [Upgrader], [Commander] and [ExitReporter].
//   - Network: [Partitioner], [Degrader] and [Interceptor].
//   - Disks, clocks and failpoints: [DiskAccess], [DiskCopier], [DiskThrottler], [Breaker] and [FailpointSetter].
//   - Adding and removing nodes: [Grower].
//
// A fault uses type assertions to obtain the capabilities that it needs.
//
// Environments know nothing about the system under test. They obtain the command line of each node from a [Software],
// whose [Traits] also tell faults what the system supports.
package cluster

import (
	"context"
	"fmt"
	"strings"
	"time"
)

// A Node describes how to reach one node of the cluster.
type Node struct {
	ID        string // "n1", "n2", ...
	ClientURL string // URL of its client API; faults never partition this path
	// Further holds the URLs of the ports in Traits.Ports. Like ClientURL, they may change when the node restarts.
	Further URLs
	Address string // on the peer network, which faults partition
	// Wiped counts how often the node's disk was emptied (by Grower.Remove) or replaced with an older copy (by
	// DiskAccess.SetBack). Each time, the node lost durable state, such as its votes and acknowledged writes.
	Wiped int
	// Joins means that Grower.Add has started the node, to join a cluster that exists. It must not form one of its own,
	// even if it is the first node and its disk is empty. Wiped does not show that: a repeated first start
	// increments it too.
	Joins bool
	// ReadOnly is set, only in membership requests, for a node that ReadOnlyStarter.AddReadOnly has started.
	ReadOnly bool `json:"-"`
	// Name is what the node is called outside coup, such as the name of its pod. It is empty if it has no other name.
	Name string
}

// URLs maps a node's port numbers to URLs. It is encoded as a single string, such as "26379=http://127.0.0.1:32768 ",
// so that Node values are comparable.
type URLs string

// With returns u with the URL of a port added.
func (u URLs) With(port int, url string) URLs { return u + URLs(fmt.Sprintf("%d=%s ", port, url)) }

// ByPort returns the URLs keyed by port number, or nil if there are none.
func (u URLs) ByPort() map[string]string {
	var all map[string]string
	for word := range strings.FieldsSeq(string(u)) {
		if all == nil {
			all = map[string]string{}
		}
		port, url, _ := strings.Cut(word, "=")
		all[port] = url
	}
	return all
}

// Options are the settings with which any environment starts a cluster.
type Options struct {
	Run           string // unique name of the run; labels every resource that the run creates
	Nodes         int
	Software      Software      // the system that the nodes run
	Binary        string        // path of the node program; must be statically linked for containers
	LoseUnsynced  bool          // a killed node loses its unsynced data; see PowerLossPossible
	PosixNames    bool          // it also loses new file names until their directory is synced, unlike on ext4
	FileSystem    string        // Ext4 or XFS, for the rules of a power loss; empty means Ext4
	PlainDisks    bool          // no data loss and no disk faults, as a baseline for measuring their overhead
	Failpoints    bool          // enables failpoints, for Breaker and FailpointSetter; implies LoseUnsynced
	ActionLog     bool          // each node logs its actions, which go to Dir/nodes/<id>/actions.ndjson
	MaxReign      time.Duration // a leader's process exits after leading for this long; 0 means never
	Leases        bool          // leaders serve lease reads
	NodeArguments []string      // extra command-line arguments for every node
	Choices       []string      // among Traits.Variations
	Seed          uint64        // seeds the environment's random choices
	Dir           string        // the run directory; a node's logs go to Dir/nodes/<id>/
	KeyPrefix     string        // begins every key of the run; empty unless the nodes are attached
	RealNetwork   bool          // other machines can reach the nodes; the environment sets it
	Progress      func(string)
}

// A Cluster is a set of running nodes. Its methods may be called concurrently, except that calls that act on the
// process of the same node must not overlap.
type Cluster interface {
	// Environment returns the name of the environment, such as "docker" or "netns".
	Environment() string
	// Nodes returns the current nodes, dead or alive, in numerical order. A Grower may add and remove nodes at any
	// time, so callers must refresh the list periodically and must not wait for a node that has left.
	Nodes() []Node
	// Collect copies the nodes' logs into the run directory. If data is true, it also copies their data directories.
	Collect(ctx context.Context, data bool) error
	// Close removes every resource that the cluster created. It is idempotent, and works even if the cluster is partly
	// broken. ctx must not be canceled or expired.
	Close(ctx context.Context) error
}

// ProcessState is the combined state of a node's processes, as the environment observes it.
type ProcessState struct {
	State string `json:"state"` // "running", "paused" (all processes are) or "dead" (none is left)
	PID   int    `json:"pid"`   // of the main process, whose exit ends all others; 0 if dead
	// Processes is the number of processes. It is 0 if the environment does not count them.
	Processes int `json:"processes,omitempty"`
	// Lost is the unsynced data that a dead node lost in the simulated power loss. It is nil if the node kept its
	// unsynced data.
	Lost *LostData `json:"lost,omitempty"`
}

// A Killer can kill a node with SIGKILL, and restart it with the same data, address and network.
type Killer interface {
	Kill(ctx context.Context, node string) error
	Restart(ctx context.Context, node string) error
	Process(ctx context.Context, node string) (ProcessState, error)
}

// A Stopper can shut a node down gracefully, by default with SIGTERM, which lets it hand over leadership. Use
// Killer.Restart to restart the node.
type Stopper interface {
	// Stop returns once the process has exited. An unclean exit (see [Stop.IsCleanExit]) is reported as a Death.
	Stop(ctx context.Context, node string) error
	Process(ctx context.Context, node string) (ProcessState, error)
}

// A Grower can add and remove nodes while the cluster runs. It does not change the membership: the caller must request
// that from the system itself, and must not wipe a node's disk before verifying that the node is no longer a member.
type Grower interface {
	// Add starts a node that waits to be made a member. If name is empty, Add creates a node with an empty disk and its
	// own address. Otherwise name must identify a node that was removed with Remove or allocated with [Reserve]. A
	// removed node returns to its former address, with whatever is left on its disk.
	Add(ctx context.Context, name string) (Node, error)
	// Remove drops a node from Nodes. The node's process must be dead. If wipe is true, its disk is emptied. Otherwise
	// the disk is kept, and Collect copies it with the others.
	Remove(ctx context.Context, node string, wipe bool) error
}

// A Mover can give a node another address.
type Mover interface {
	// CanMove reports whether Move works for the nodes of this cluster.
	CanMove() bool
	// Move gives a dead node another address, at which it restarts with its disk. None of its links may be disturbed.
	Move(ctx context.Context, node string) error
}

// A Bounded is a Grower whose capacity is limited by resources that it does not create, such as machines.
type Bounded interface {
	Grower
	// Most returns the maximum number of nodes that can exist at the same time.
	Most() int
}

// A ReadOnlyStarter is a Grower that can start read-only peers.
type ReadOnlyStarter interface {
	Grower
	// AddReadOnly starts a new node that waits to be made a read-only peer.
	AddReadOnly(ctx context.Context) (Node, error)
}

// A Pauser can freeze a node's process and resume it.
type Pauser interface {
	Pause(ctx context.Context, node string) error
	Resume(ctx context.Context, node string) error
	Process(ctx context.Context, node string) (ProcessState, error)
}

// A Commander can run a command inside a running node, alongside the node's own processes.
type Commander interface {
	// Command runs a command and returns its standard output. It calls command with the node's Launch to obtain the
	// command line. A *CommandError means that the command was refused or failed. After any other error, the command
	// may still be running.
	Command(ctx context.Context, node string, command func(Launch) []string) (output string, err error)
}

// A CommandError reports that a command failed.
type CommandError struct {
	Command []string
	Exit    string // such as "exit status 1"
	Wrote   string // the tail of its standard error
}

// SummarizeOutput condenses a command's output for an error message. It returns the last 300 characters of the first
// stream that is not blank, as a single line.
func SummarizeOutput(streams ...string) (text string) {
	for _, s := range streams {
		if text = strings.Join(strings.Fields(strings.ToValidUTF8(s, "")), " "); text != "" {
			break
		}
	}
	if runes := []rune(text); len(runes) > 300 {
		return "..." + string(runes[len(runes)-300:])
	}
	return text
}

func (e *CommandError) Error() string {
	text := fmt.Sprintf("%s: %s", strings.Join(e.Command, " "), e.Exit)
	if e.Wrote != "" {
		text += ": " + e.Wrote
	}
	return text
}

// A Link is a directed network path from one node to another.
type Link struct {
	From string `json:"from"`
	To   string `json:"to"`
}

func (l Link) String() string { return l.From + ">" + l.To }

// A Probe is the result of sending test datagrams over a link.
type Probe struct {
	Link
	By       string        `json:"by,omitempty"` // the address probed, if it is not the receiver's Node.Address
	Sent     int           `json:"sent"`         // number of test datagrams
	Received int           `json:"received"`
	Took     time.Duration `json:"took_ns"`
}

// A Partitioner can partition the network by cutting directed links between nodes. The packets are dropped in the
// receiver's network namespace.
//
// It is an error to cut a link twice, or to restore a link that is not cut. Cut and Restore modify only their own
// rules. A link can be restored even after one of its nodes has been removed or added again.
type Partitioner interface {
	Cut(ctx context.Context, links []Link) error
	Restore(ctx context.Context, links []Link) error
	// Probe sends datagrams over each link and counts how many arrive. It does not inspect the rules, so it verifies
	// the network's actual behavior. The result starts with one probe per link. If a receiver has several addresses,
	// the probes of the additional addresses follow.
	Probe(ctx context.Context, links []Link) ([]Probe, error)
}
