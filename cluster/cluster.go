// Package cluster defines what coup needs from an environment: to start, stop and reach nodes, and to break them. An
// environment implements Cluster, and a small interface for each further capability that it has. A fault asks for the
// ones that it needs by type assertion.
package cluster

import (
	"context"
	"fmt"
	"strings"
	"time"
)

// Node is one member as the suite reaches it.
type Node struct {
	ID        string // "n1", "n2", ...
	ClientURL string // its HTTP API, for the suite's clients; no fault cuts this path
	// Further are the URLs of Traits.Ports. Like ClientURL they may change when the node restarts.
	Further URLs
	Address string // on the network that faults cut
	// Wiped is how often its disk was emptied, by Grower.Remove, or replaced by an older copy, by
	// DiskAccess.SetBack. Each time it forgot what it had promised.
	Wiped int
}

// URLs are those of a node's ports. They are one text, so that nodes can be compared: "26379=http://127.0.0.1:32768 ".
type URLs string

// With adds the URL of a port.
func (u URLs) With(port int, url string) URLs { return u + URLs(fmt.Sprintf("%d=%s ", port, url)) }

// ByPort are the URLs by the port's number; nil where there are none.
func (u URLs) ByPort() map[string]string {
	var all map[string]string
	for _, word := range strings.Fields(string(u)) {
		if all == nil {
			all = map[string]string{}
		}
		port, url, _ := strings.Cut(word, "=")
		all[port] = url
	}
	return all
}

// Options are what every environment needs to start a cluster.
type Options struct {
	Run           string // the run's name, unique; labels everything that the run creates
	Nodes         int
	Software      Software      // what the nodes run
	Binary        string        // path of its program; for containers it must be static
	LoseUnsynced  bool          // data that a node has not synced is lost when it is killed; see KeepsUnsynced
	PosixNames    bool          // so are new names of files until their folder is synced, which ext4 does by itself
	PlainDisks    bool          // nodes keep what they write, and no disk goes wrong: to measure what others cost
	Failpoints    bool          // nodes have failpoints, for Breaker and FailpointSetter; implies LoseUnsynced
	ActionLog     bool          // each node logs what it does, for Dir/nodes/<id>/actions.ndjson
	MaxReign      time.Duration // after this time a leader's process exits; 0: never
	Leases        bool          // leaders answer reads by lease
	NodeArguments []string      // further arguments for every node
	Seed          uint64        // that chance in the environment comes from
	Dir           string        // the run folder; a node's logs go to Dir/nodes/<id>/
	Progress      func(string)
}

// Cluster is a set of running nodes. Its methods may be called concurrently. But calls that act on
// the process of the same node must not overlap.
type Cluster interface {
	// Environment is "docker" or "netns".
	Environment() string
	// Nodes are the present nodes, dead or alive, in the order of their numbers. Only a Grower
	// changes them. So callers must ask again from time to time, and not wait for a node that has
	// left.
	Nodes() []Node
	// Collect copies logs, and the data directories too when data is set, into the run folder.
	Collect(ctx context.Context, data bool) error
	// Close removes everything that the cluster created. It may be repeated, and works if the
	// cluster is half broken. Its context must not have ended.
	Close(ctx context.Context) error
}

// ProcessState is the state of all that runs in a node, as the environment sees it.
type ProcessState struct {
	State string `json:"state"` // running, paused if every process is, or dead if none is left
	PID   int    `json:"pid"`   // of the node's first process, with which all others end; 0 if dead
	// Processes is how many there are; 0 also where the environment does not count them.
	Processes int `json:"processes,omitempty"`
	// Lost is what a dead node had written and not synced, and lost with its power; nil where it kept that.
	Lost *LostData `json:"lost,omitempty"`
}

// Killer can kill a node with SIGKILL, and restart it with the same data, address and network.
type Killer interface {
	Kill(ctx context.Context, node string) error
	Restart(ctx context.Context, node string) error
	Process(ctx context.Context, node string) (ProcessState, error)
}

// Stopper can stop a node with SIGTERM, so that it may hand over leadership. Killer.Restart
// restarts it.
type Stopper interface {
	// Stop returns when the process has exited. An exit code other than 0 is a Death.
	Stop(ctx context.Context, node string) error
	Process(ctx context.Context, node string) (ProcessState, error)
}

// Grower can add and remove nodes while the cluster runs. It does not change who is a member. The
// caller must order that from the cluster, and must not wipe a disk before its node is proven to be
// no member.
type Grower interface {
	// Add starts a node that waits to be made a member. Without a name it is a new node, with an
	// empty disk and its own address. Otherwise it must be one that Remove took away. That node
	// returns to its address, with what is left of its disk.
	Add(ctx context.Context, name string) (Node, error)
	// Remove takes a node, whose process must be dead, out of Nodes. wipe empties its disk.
	// Otherwise the disk is kept, and collected with the others.
	Remove(ctx context.Context, node string, wipe bool) error
}

// Bounded is a Grower in which new nodes need room that others have made for them, such as machines.
type Bounded interface {
	Grower
	// Most is how many nodes there may be at once.
	Most() int
}

// ReadOnlyStarter is a Grower that can start read-only peers.
type ReadOnlyStarter interface {
	Grower
	// AddReadOnly starts a new node that waits to be made a read-only peer.
	AddReadOnly(ctx context.Context) (Node, error)
}

// Pauser can freeze a node's process and let it continue.
type Pauser interface {
	Pause(ctx context.Context, node string) error
	Resume(ctx context.Context, node string) error
	Process(ctx context.Context, node string) (ProcessState, error)
}

// Commander can run a command in a node that runs, beside its processes.
type Commander interface {
	// Command returns what the command wrote to its standard output. It makes the command of what the node was started
	// for. A *CommandError says that the command was refused or failed; after any other error it may still run.
	Command(ctx context.Context, node string, command func(Launch) []string) (output string, err error)
}

// CommandError is how a command failed.
type CommandError struct {
	Command []string
	Exit    string // such as "exit status 1"
	Wrote   string // the end of its standard error
}

// LastWords are the end of what a command wrote, in one line: of the first stream that has anything.
func LastWords(streams ...string) (text string) {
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

// Link is one direction between two nodes.
type Link struct {
	From string `json:"from"`
	To   string `json:"to"`
}

func (l Link) String() string { return l.From + ">" + l.To }

// Probe is a measurement of a link.
type Probe struct {
	Link
	By       string        `json:"by,omitempty"` // the receiver's address, if not that of the node
	Sent     int           `json:"sent"`         // test datagrams
	Received int           `json:"received"`
	Took     time.Duration `json:"took_ns"`
}

// Partitioner can cut directed links between nodes. The receiver's network namespace drops the
// packets. It is an error to cut a link twice, or to restore one that is not cut. Both change only
// their own rules. A cut link can be restored after one of its nodes has left or returned.
type Partitioner interface {
	Cut(ctx context.Context, links []Link) error
	Restore(ctx context.Context, links []Link) error
	// Probe sends datagrams over each link and counts those that arrive. It does not look at the
	// rules, so it proves what the network really does. A link by several addresses has further
	// probes, behind the first of all links.
	Probe(ctx context.Context, links []Link) ([]Probe, error)
}
